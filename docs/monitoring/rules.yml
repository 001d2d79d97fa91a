# Alerts about the cluster itself, from what prometheus.yml collects.
# severity page: somebody has to act now. severity ticket: within days.
groups:
  - name: control-plane
    rules:
      - alert: APIServerDown
        expr: up{job="kube-apiserver"} == 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: The API server on {{ $labels.node }} does not answer.
      - alert: NoAPIServer
        expr: absent(up{job="kube-apiserver"} == 1)
        for: 2m
        labels: {severity: page}
        annotations:
          summary: No API server answers. Pods keep running, but nothing can be changed, and nothing replaces pods that fail.
      - alert: APIServersFail
        expr: >-
          sum(rate(apiserver_request_total{job="kube-apiserver",code=~"5.."}[5m]))
          / sum(rate(apiserver_request_total{job="kube-apiserver"}[5m])) > 0.05
        for: 10m
        labels: {severity: page}
        annotations:
          summary: The API servers answer {{ $value | humanizePercentage }} of all requests with an error of their own.
      - alert: APIUnavailable
        expr: max by (name) (aggregator_unavailable_apiservice{job="kube-apiserver"}) > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: >-
            The API {{ $labels.name }} is not available. Look at its pods. Without v1beta1.metrics.k8s.io, which is metrics-server's, nothing scales by itself.
      - alert: NoScheduler
        expr: absent(up{job="kube-scheduler"} == 1)
        for: 5m
        labels: {severity: page}
        annotations:
          summary: No scheduler answers. New pods stay Pending.
      - alert: NoControllerManager
        expr: absent(up{job="kube-controller-manager"} == 1)
        for: 5m
        labels: {severity: page}
        annotations:
          summary: No controller manager answers. Nothing replaces pods that fail.
      - alert: CertificatesExpire
        # One request in twenty comes with a certificate that ends within a week. A few people with short certificates do not raise it.
        expr: >-
          histogram_quantile(0.05, sum by (le) (rate(apiserver_client_certificate_expiration_seconds_bucket{job="kube-apiserver"}[1h]))) < 7 * 86400
        for: 1h
        labels: {severity: page}
        annotations:
          summary: Certificates expire within a week. See which with slipway certs list, and renew the cluster's own with slipway certs renew.

  # The limits in days suit certificates that last a year. Lower them if the cluster file has a shorter lifetime.
  - name: certificates
    rules:
      - alert: CertificateRenewalOverdue
        # The cluster's own are renewed while more than 36 days are left.
        expr: >-
          histogram_quantile(0.05, sum by (le) (rate(apiserver_client_certificate_expiration_seconds_bucket{job="kube-apiserver"}[1h]))) < 30 * 86400
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: Certificates expire within 30 days. If they are the cluster's own, their renewal fails, and slipway certs list says why.
      - alert: KubeletCertificateOverdue
        expr: >-
          min by (node) (kubelet_certificate_manager_client_ttl_seconds{job="kubelet"} < 24 * 86400
          or kubelet_certificate_manager_server_ttl_seconds{job="kubelet"} < 24 * 86400)
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: The kubelet on {{ $labels.node }} has not renewed a certificate that expires in {{ $value | humanizeDuration }}. See kubectl get csr.
      - alert: KubeletCertificateRenewalFails
        expr: >-
          max by (node) (increase(kubelet_certificate_manager_client_expiration_renew_errors{job="kubelet"}[1h]) > 0
          or increase(kubelet_server_expiration_renew_errors{job="kubelet"}[1h]) > 0)
        for: 90m
        labels: {severity: ticket}
        annotations:
          summary: The kubelet on {{ $labels.node }} fails to renew a certificate. See kubectl get csr, and journalctl -u kubelet on the machine.
      - alert: CAExpires
        # The label has the day from which slipway status warns. The subquery lists the numbers of the last 400 days.
        expr: >-
          count by (ca_expires) (up{job="slipway-ca"} and on (ca_warning_day)
          last_over_time(count_values("ca_warning_day", floor(vector(time() / 86400)))[400d:1d]))
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: A CA expires on {{ $labels.ca_expires }}, and the cluster stops then. Run slipway certs extend.
      - alert: KeyRotationUnfinished
        expr: count by (rotation) (up{job="slipway-ca",rotation!=""})
        for: 1d
        labels: {severity: ticket}
        annotations:
          summary: A rotation of keys has been unfinished for a day, so the old keys still work. slipway status says how to finish it.

  - name: etcd
    rules:
      - alert: EtcdMemberDown
        expr: up{job="etcd"} == 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: The etcd member on {{ $labels.node }} does not answer.
      - alert: EtcdWithoutSpare
        expr: sum(up{job="etcd"}) == floor(count(up{job="etcd"}) / 2) + 1 and count(up{job="etcd"}) > 1
        for: 5m
        labels: {severity: page}
        annotations:
          summary: Only {{ $value }} etcd members answer. If one more fails, nothing in the cluster can be changed.
      - alert: EtcdWithoutLeader
        expr: etcd_server_has_leader{job="etcd"} == 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: The etcd member on {{ $labels.node }} has no leader, so it cannot store anything.
      - alert: EtcdSlowDisk
        expr: >-
          histogram_quantile(0.99, sum by (node, le) (rate(etcd_disk_wal_fsync_duration_seconds_bucket{job="etcd"}[5m]))) > 0.1
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: The disk of etcd on {{ $labels.node }} is slow. One write in a hundred takes {{ $value | humanizeDuration }} or more.
      - alert: EtcdNearlyFull
        expr: etcd_mvcc_db_total_size_in_bytes{job="etcd"} / etcd_server_quota_backend_bytes{job="etcd"} > 0.8
        for: 10m
        labels: {severity: page}
        annotations:
          summary: >-
            etcd on {{ $labels.node }} has used {{ $value | humanizePercentage }} of its space. When it is full, nothing in the cluster can be changed.
            Try slipway etcd defrag.

  - name: nodes
    rules:
      - alert: KubeletDown
        expr: up{job="kubelet"} == 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: The kubelet on {{ $labels.node }} does not answer. Is the machine down?
      - alert: NodesNotReady
        expr: sum(max by (zone) (node_collector_unhealthy_nodes_in_zone{job="kube-controller-manager"})) > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "Nodes that are not Ready: {{ $value }}. slipway status says which, and why."
      - alert: DiskNearlyFull
        expr: >-
          max by (node, device) (container_fs_usage_bytes{job="cadvisor",id="/",device=~"/dev/.+",device!="/dev/shm"}
          / container_fs_limit_bytes{job="cadvisor",id="/",device=~"/dev/.+",device!="/dev/shm"}) > 0.85
        for: 15m
        labels: {severity: page}
        annotations:
          summary: >-
            The disk {{ $labels.device }} of {{ $labels.node }} is {{ $value | humanizePercentage }} full. If pods or images are on it, the kubelet stops pods to free space.
      - alert: MemoryNearlyFull
        expr: >-
          max by (node) (container_memory_working_set_bytes{job="cadvisor",id="/"})
          / max by (node) (machine_memory_bytes{job="cadvisor"}) > 0.95
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: The memory of {{ $labels.node }} is {{ $value | humanizePercentage }} full.
      - alert: VolumeNearlyFull
        expr: >-
          max by (namespace, persistentvolumeclaim) (kubelet_volume_stats_available_bytes{job="kubelet"}
          / kubelet_volume_stats_capacity_bytes{job="kubelet"}) < 0.1
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: Only {{ $value | humanizePercentage }} of the volume {{ $labels.namespace }}/{{ $labels.persistentvolumeclaim }} is free.

  - name: workloads
    rules:
      - alert: ContainersCrash
        # Codes 137 and 143 are those of containers that were told to stop. Kubernetes counts since 1.36.
        expr: >-
          sum by (node) (increase(kubelet_terminated_containers_total{job="kubelet",exit_code!~"0|137|143"}[1h])) > 5
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: >-
            Containers on {{ $labels.node }} have failed {{ $value | printf "%.0f" }} times within an hour. To see which:
            kubectl get pods -A --field-selector spec.nodeName={{ $labels.node }}
      - alert: ContainersOutOfMemory
        expr: sum by (node) (increase(kubelet_terminated_containers_total{job="kubelet",reason="OOMKilled"}[1h])) > 2
        labels: {severity: ticket}
        annotations:
          summary: >-
            Containers on {{ $labels.node }} were killed {{ $value | printf "%.0f" }} times within an hour, since they needed more memory than their limit.
      - alert: PodsFindNoNode
        expr: max(scheduler_pending_pods{job="kube-scheduler",queue="unschedulable"}) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "Pods that fit on no node: {{ $value }}. To see which: kubectl get pods -A --field-selector status.phase=Pending"

  - name: dns
    rules:
      - alert: NoDNS
        expr: absent(up{job="coredns"} == 1)
        for: 2m
        labels: {severity: page}
        annotations:
          summary: CoreDNS does not answer. Pods do not find Services.
      - alert: DNSFails
        expr: >-
          sum(rate(coredns_dns_responses_total{job="coredns",rcode="SERVFAIL"}[5m]))
          / sum(rate(coredns_dns_responses_total{job="coredns"}[5m])) > 0.05
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: CoreDNS cannot answer {{ $value | humanizePercentage }} of all questions. Do the name servers of the machines work?
