# Finds all parts of a cluster that measure themselves. The cluster file must have metrics {}, and Prometheus the rights in access.yaml.
# Jobs have the names that the dashboards of kubernetes-mixin expect.
global:
  scrape_interval: 30s
  evaluation_interval: 30s

rule_files: [rules.yml]

# Where alerts go. Without this, only Prometheus' own page shows them.
# alerting:
#   alertmanagers:
#     - static_configs:
#         - targets: ["alertmanager.example.com:9093"]

scrape_configs:
  - job_name: kube-apiserver
    scheme: https
    authorization: &token
      credentials_file: /var/run/secrets/kubernetes.io/serviceaccount/token
    tls_config: &authority
      ca_file: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt
    kubernetes_sd_configs: &control-planes
      - role: node
        selectors:
          - {role: node, label: node-role.kubernetes.io/control-plane}
    relabel_configs:
      - &node # a label with the node's name
        source_labels: [__meta_kubernetes_node_name]
        target_label: node
      - source_labels: [__address__] # it has the port of the kubelet
        regex: (.+):\d+
        target_label: __address__
        replacement: $1:6443

  - job_name: kube-controller-manager
    scheme: https
    authorization: *token
    tls_config: *authority
    kubernetes_sd_configs: *control-planes
    relabel_configs:
      - *node
      - source_labels: [__address__]
        regex: (.+):\d+
        target_label: __address__
        replacement: $1:10257

  - job_name: kube-scheduler
    scheme: https
    authorization: *token
    tls_config: *authority
    kubernetes_sd_configs: *control-planes
    relabel_configs:
      - *node
      - source_labels: [__address__]
        regex: (.+):\d+
        target_label: __address__
        replacement: $1:10259

  - job_name: etcd
    scheme: https
    authorization: *token
    tls_config: *authority
    kubernetes_sd_configs: *control-planes
    relabel_configs:
      - *node
      - source_labels: [__address__]
        regex: (.+):\d+
        target_label: __address__
        replacement: $1:2381

  - job_name: slipway-ca # has only the metric up, whose labels tell of the CAs
    scheme: https
    authorization: *token
    tls_config: *authority
    kubernetes_sd_configs:
      - role: pod
        namespaces: {names: [kube-system]}
        selectors:
          - {role: pod, label: k8s-app=control-plane-metrics}
    relabel_configs:
      - action: labelmap
        regex: __meta_kubernetes_pod_annotation_slipway_dev_(ca_expires|ca_warning_day|rotation)
      - source_labels: [__meta_kubernetes_pod_ip]
        target_label: __address__
        replacement: $1:2381
      - {source_labels: [__meta_kubernetes_pod_ip], regex: "(.*:.*)", target_label: __address__, replacement: "[$1]:2381"} # IPv6
    metric_relabel_configs:
      - {action: drop, source_labels: [__name__], regex: .+}

  - job_name: kubelet
    scheme: https
    authorization: *token
    tls_config: *authority
    kubernetes_sd_configs: &nodes
      - role: node
    relabel_configs:
      - *node

  - job_name: cadvisor # containers, memory and disks, by the kubelet too
    metrics_path: /metrics/cadvisor
    scheme: https
    authorization: *token
    tls_config: *authority
    kubernetes_sd_configs: *nodes
    relabel_configs:
      - *node

  - job_name: coredns
    kubernetes_sd_configs:
      - role: pod
        namespaces: {names: [kube-system]}
        selectors:
          - {role: pod, label: k8s-app=kube-dns}
    relabel_configs:
      - source_labels: [__meta_kubernetes_pod_name]
        target_label: pod
      - source_labels: [__meta_kubernetes_pod_node_name]
        target_label: node
      - source_labels: [__meta_kubernetes_pod_ip]
        target_label: __address__
        replacement: $1:9153
      - {source_labels: [__meta_kubernetes_pod_ip], regex: "(.*:.*)", target_label: __address__, replacement: "[$1]:9153"} # IPv6
