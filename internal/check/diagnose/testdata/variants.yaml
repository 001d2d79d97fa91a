# Cases of TestVariants. Each changes a recording and names the result. variants.golden has the whole diagnoses.
#
#   from     the recording; the default is the healthy one, with objects that are an hour old
#   patch    a JSON merge patch. In a list, a key selects items by name or type, a final * matches any rest, and + adds an item.
#            NOW-5m is a time relative to that of the recording.
#   explain  the object to explain; the default is the cluster
#   first    a regular expression for the first finding; without it, there must be no finding
#   effect   one for the consequences of that finding; without it, there must be none
#   stop     the step at which the explanation fails

# Machines

- name: nothing is changed

- name: a proxy and a routing rule do no harm
  patch:
    Machines: {w-1: {network: {apiProxy: "proxy:3128", policyRoutes: [{to: 0.0.0.0/0, table: 52, priority: 5270}]}}}

- name: a routing rule is not blamed for a Secret that cannot be decrypted
  from: a secret is encrypted with a key that no api server has
  patch:
    Machines: {cp-1: {network: {policyRoutes: [{to: 0.0.0.0/0, table: 52, priority: 5270}]}}}
  first: 'failure Secrets cannot be listed'

- name: an apply has not reached a machine
  patch:
    Machines: {w-1: {services: {"*": {trouble: is not installed}}}}
  first: 'failure w-1: Kubernetes is not installed'

- name: a file system is read-only
  patch:
    Machines: {w-1: {gauges: [{kind: disk space, path: /var, readOnly: true}]}}
  first: 'failure w-1: the file system of /var is read-only'

- name: a path from a machine does not get into a command
  patch:
    Machines: {w-1: {gauges: [{kind: inodes, path: /x; reboot, used: 9, total: 9}]}}
  first: 'failure w-1: .* inodes in NAME$'

- name: memory is 89 % full
  patch:
    Machines: {w-1: {gauges: [{kind: memory, used: 93323264, total: 104857600}]}}

- name: memory is 90 % full
  patch:
    Machines: {w-1: {gauges: [{kind: memory, used: 94371840, total: 104857600}]}}
  first: 'warning w-1: the machine is running out of memory'

- name: process IDs are 98 % used
  patch:
    Machines: {w-1: {gauges: [{kind: process IDs, used: 98, total: 100}]}}
  first: 'warning w-1: .* running out of process IDs'

- name: the connection table is 99 % full
  patch:
    Machines: {w-1: {gauges: [{kind: connection tracking entries, used: 99, total: 100}]}}
  first: 'failure w-1: .* has run out of connection tracking'

- name: etcd is near its quota
  patch:
    Machines: {cp-1: {gauges: [{kind: etcd quota, used: 103809024, total: 104857600}]}}
  first: 'failure cp-1: etcd''s database has almost reached'

- name: a check hangs
  patch:
    Machines: {w-1: {hung: [statfs /var]}}
  first: 'failure w-1: checks hang'

- name: a clock is 10 s ahead
  patch:
    Machines: {w-1: {Skew: 10000000000}}

- name: a clock is 11 s behind
  patch:
    Machines: {w-1: {Skew: -11000000000}}
  first: 'warning w-1: its clock is 11s off'

- name: a certificate is due
  patch:
    Machines: {w-1: {certificates: {files: {/etc/kubernetes/kubelet.conf: {notBefore: NOW-700h, notAfter: NOW+200h}}}}}

- name: a certificate is overdue
  patch:
    Machines: {w-1: {certificates: {files: {/etc/kubernetes/kubelet.conf: {notBefore: NOW-700h, notAfter: NOW+100h}}}}}
  first: 'failure w-1: the renewal of certificates is overdue'

- name: a CA is in its last year
  patch:
    Machines: {w-1: {certificates: {files: {/etc/kubernetes/pki/ca.crt: {notBefore: NOW-80000h, notAfter: NOW+8000h}}}}}
  first: 'warning w-1: a CA expires on'

- name: a static pod has restarted twice
  patch:
    Machines: {cp-1: {staticPods: {haproxy: {restarts: 2}}}}

- name: a static pod has restarted three times
  patch:
    Machines: {cp-1: {staticPods: {haproxy: {restarts: 3}}}}
  first: 'warning cp-1: haproxy has restarted'

- name: an old error in the scheduler's log does not hide its restarts
  patch:
    Machines: {cp-1: {staticPods: {kube-scheduler: {restarts: 3, said: 'pods is forbidden: User "system:kube-scheduler" cannot list'}}}}
  first: 'warning cp-1: kube-scheduler has restarted'

- name: only SSH is down
  patch:
    Machines: {w-1: {Unreached: refused, Signs: {Heartbeat: true}}}
  first: 'failure w-1: the machine cannot be examined over SSH'

- name: a machine has just gone
  patch:
    Machines: {w-1: {Unreached: timeout}}
    Leases: {items: {w-1: {spec: {renewTime: NOW-1s}}}}
  first: 'failure w-1: the machine does not answer'

- name: a machine is off
  patch:
    Machines: {w-1: {Unreached: timeout}}
    Leases: {items: {w-1: {spec: {renewTime: NOW-5m}}}}
    Nodes: {items: {w-1: {status: {conditions: {Ready: {status: Unknown, message: Kubelet stopped posting node status.}}}}}}
  first: 'failure w-1: the machine does not answer'
  effect: 'w-1: the node is not Ready'

- name: a machine is off, and out for maintenance
  patch:
    Machines: {w-1: {Unreached: timeout}}
    Leases: {items: {w-1: {spec: {renewTime: NOW-5m}}}}
    Nodes: {items: {w-1: {spec: {unschedulable: true}, status: {conditions: {Ready: {status: Unknown, message: silent}}}}}}
    Survey: {Away: [{Node: w-1, State: out for maintenance, Manual: true, End: slipway node in w-1}]}
  first: 'warning w-1: the machine is out for maintenance'
  effect: 'w-1: the machine does not answer'

- name: etcd's data is gone
  patch:
    Machines: {cp-1: {drift: [{id: file /var/lib/etcd/member/slipway-0123456789abcdef, action: create}]}}
  first: 'failure cp-1: etcd''s data is missing'

- name: a folder is gone
  patch:
    Machines:
      cp-1:
        drift:
          - {id: file /etc/kubernetes/admin.conf, action: create}
          - {id: file /etc/kubernetes/kubelet.conf, action: create}
          - {id: file /etc/kubernetes/scheduler.conf, action: create}
          - {id: file /etc/kubernetes/pki/ca.crt, action: create}
          - {id: file /etc/kubernetes/pki/ca.key, action: create}
          - {id: file /etc/kubernetes/pki/sa.key, action: create}
          - {id: file /etc/kubernetes/pki/apiserver.crt, action: create}
          - {id: file /etc/kubernetes/pki/apiserver.key, action: create}
          - {id: file /etc/kubernetes/pki/etcd/ca.crt, action: create}
  first: 'warning cp-1: many of Slipway''s files are missing'

- name: a manifest is gone
  patch:
    Machines: {cp-1: {drift: [{id: file /etc/kubernetes/manifests/kube-scheduler.yaml, action: create}]}}
  first: 'failure cp-1: .*kube-scheduler.yaml is missing'

- name: a file that no program reads was changed
  patch:
    Machines: {w-1: {drift: [{id: file /etc/motd, action: update, before: a, after: b}]}}
  first: 'warning w-1: file /etc/motd was changed'

- name: only the indentation of a file was changed
  patch:
    Machines: {w-1: {drift: [{id: file /etc/motd, action: update, before: "a:\nb: 1", after: "a:\n  b: 1"}]}}
  first: 'warning w-1: file /etc/motd was changed'

- name: a certificate file is damaged
  patch:
    Machines:
      w-1:
        drift: [{id: file /a.crt, action: update, before: "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----"}]
  first: 'warning w-1: file /a.crt was changed'

- name: containerd's database is damaged
  patch:
    Machines:
      w-1:
        services: {containerd: {trouble: fails to start}, kubelet: {trouble: fails to start}}
        damaged: [{unit: containerd.service, path: /var/lib/containerd/io.containerd.metadata.v1.bolt/meta.db, why: invalid database}]
  first: 'failure w-1: /var/lib/containerd/.*/meta.db is damaged'
  effect: containerd fails to start

- name: the inventory is damaged
  patch:
    Machines: {w-1: {damaged: [{path: /var/lib/slipway/inventory.json, why: the file is empty}]}}
  first: 'warning w-1: /var/lib/slipway/inventory.json is damaged'

- name: an add-on is gone
  patch:
    Drift: [{ID: DaemonSet kube-system/slipway-network, Create: true}]
  first: warning DaemonSet kube-system/slipway-network is missing

# The control plane

- name: etcd has the alarm NOSPACE
  patch:
    Machines: {cp-1: {staticPods: {etcd: {trouble: is not healthy, detail: ALARM NOSPACE}}}}
  first: 'failure cp-1: etcd is full'

- name: etcd has the alarm CORRUPT
  patch:
    Machines: {cp-1: {staticPods: {etcd: {trouble: is not healthy, detail: ALARM CORRUPT}}}}
  first: 'failure cp-1: etcd''s members hold different data'

- name: etcd hangs for no known reason
  patch:
    Machines: {cp-1: {staticPods: {etcd: {trouble: "runs, but does not answer", detail: context deadline exceeded, pid: 4711}}}}
  first: 'failure cp-1: etcd runs, but does not answer'

- name: objects cannot be listed
  patch:
    Unlisted: forbidden
  first: failure the cluster's objects cannot be listed

- name: no controller manager renews the lease
  patch:
    Leases: {items: {kube-controller-manager: {spec: {renewTime: NOW-5m}}}}
  first: failure no kube-controller-manager is at work

- name: maintenance of one control plane does not explain that none schedules
  patch:
    Leases: {items: {kube-scheduler: {spec: {renewTime: NOW-5m}}}}
    Survey: {Away: [{Node: cp-2, State: out for maintenance, Manual: true, End: slipway node in cp-2}]}
  first: failure
  effect: no kube-scheduler is at work

- name: clients use a removed API
  patch:
    Usage: {Removed: [widgets.v1beta1.example.com]}
  first: warning clients use APIs

- name: no Pod Security level is enforced
  patch:
    AcceptsHostPath: true
  first: warning no Pod Security level

- name: an operation has stopped
  patch:
    Survey: {Unfinished: [{Message: an upgrade has stopped, Remedy: finish it}]}
  first: failure an upgrade has stopped

- name: a node has not joined whose kubelet is stopped
  patch:
    Machines: {w-1: {services: {kubelet: {trouble: is stopped}}}}
    Status: {nodes: {w-1: {joined: false}}}
  first: 'failure w-1: kubelet is stopped'
  effect: 'w-1: has not joined'

- name: writes fail because etcd is full
  patch:
    Machines: {cp-1: {staticPods: {etcd: {trouble: is not healthy, detail: NOSPACE}}}}
    Survey: {Failed: [{Kind: write, Error: {Message: database space exceeded}}]}
  first: 'failure cp-1: etcd is full'
  effect: accepts no writes

- name: policies are not enforced because slipway-network was changed
  patch:
    Drift: [{ID: DaemonSet kube-system/slipway-network, Before: a, After: b}]
    Survey: {Declared: {Policies: true}}
    Pods: {items: {slipway-network-*: {spec: {containers: [{name: old}]}}}}
  first: failure DaemonSet kube-system/slipway-network differs
  effect: the enforcer of NetworkPolicies is not ready

# Nodes and their network

- name: a kubelet has been silent for 20 s
  patch:
    Leases: {items: {w-1: {spec: {renewTime: NOW-20s}}}}

- name: a kubelet has been silent for 40 s
  patch:
    Leases: {items: {w-1: {spec: {renewTime: NOW-40s}}}}
  first: 'failure w-1: the kubelet has stopped reporting'

- name: a slow clock is not a silent kubelet
  patch:
    Leases: {items: {w-1: {spec: {renewTime: NOW-5m}}}}
    Machines: {w-1: {Skew: -300000000000}}
  first: 'warning w-1: its clock is 5m0s off'

- name: an edit that was undone is no cause
  from: rules of a former service proxy still send a node's traffic to pods that are gone
  patch:
    Services: &edited
      items:
        kube-dns:
          metadata:
            managedFields:
              - {manager: slipway}
              - {manager: kubectl-edit, fieldsV1: {"f:spec": {"f:ports": {'k:{"port":53,"protocol":"UDP"}': {"f:name": {}}}}}}
    Specs: {Service kube-system/kube-dns: {ports: [{name: dns, port: 53, protocol: UDP, targetPort: 53}]}}
  first: failure names do not resolve on w-2

- name: an added field may be a cause
  from: rules of a former service proxy still send a node's traffic to pods that are gone
  patch:
    Services: *edited
    Specs: {Service kube-system/kube-dns: {ports: [{name: dns, port: 53, protocol: TCP}]}}
  first: failure Service kube-system/kube-dns was edited
  effect: names do not resolve on w-2

- name: a node lacks its network
  patch:
    Nodes: {items: {w-1: {status: {conditions: {Ready: {status: "False", message: NetworkPluginNotReady}}}}}}
    Machines: {w-1: {network: {cni: no configuration}}}
  first: 'failure w-1: new pods get no network'
  effect: the node is not Ready

- name: a node has disk pressure
  patch:
    Nodes: {items: {w-1: {status: {conditions: {DiskPressure: {status: "True", message: kubelet has disk pressure}}}}}}
  first: 'failure w-1: the kubelet evicts pods because of DiskPressure'

- name: a filling disk explains the pressure
  patch:
    Nodes: {items: {w-1: {status: {conditions: {DiskPressure: {status: "True", message: kubelet has disk pressure}}}}}}
    Machines: {w-1: {gauges: [{kind: disk space, path: /var, used: 99614720, total: 104857600}]}}
  first: 'failure w-1: .* running out of disk space in /var'
  effect: evicts pods

- name: a kubelet's certificate is not approved
  patch:
    Kubelets: {w-1: tls internal error}
    Requests:
      items:
        - {metadata: {name: csr-1}, spec: {username: "system:node:w-1"}}
  first: 'failure w-1: the API server cannot use the kubelet'

- name: an operation may cordon a node
  patch:
    Nodes: {items: {w-1: {spec: {unschedulable: true}}}}
    Status: {operation: upgrade}

- name: an expired certificate explains the errors of other nodes
  from: an api server's serving certificate has expired
  patch:
    Machines: {w-1: {network: {api: "x509: certificate has expired or is not yet valid"}}}
  first: 'failure cp-2: a certificate has expired'
  effect: 'w-1: the kubelet cannot use the API'

- name: it does not explain a refused connection
  patch:
    Machines:
      cp-2: {certificates: {files: {/etc/kubernetes/pki/apiserver.crt: {notBefore: NOW-9h, notAfter: NOW-1h}}}}
      w-1: {network: {api: connection refused}}
  first: 'failure cp-2: a certificate has expired'

- name: an MTU that is too small for the overlay explains lost packets
  patch:
    Machines: {w-2: {MTU: 1499}}
    Status: {network: {paths: [{from: w-1, to: w-2, size: 1450, largest: 1449}]}}
  first: 'failure w-2: its MTU is smaller'
  effect: large packets

- name: a smaller MTU that fits the overlay does not
  patch:
    Machines: {w-1: {MTU: 9000}}
    Status: {network: {paths: [{from: w-1, to: w-2, size: 1450, largest: 1449}]}}
  first: 'failure w-1: large packets'

- name: the schedulers elect a new leader
  patch:
    Leases: {items: {kube-scheduler: {spec: {leaseDurationSeconds: 30, renewTime: NOW-31s}}}}

- name: the pod network has a range of its own
  patch:
    PodRanges: [192.168.0.0/16]
  first: 'warning pods have addresses outside the declared range 192.168.0.0/16'

- name: the overlay interface is down
  patch:
    Machines: {w-1: {network: {links: {flannel.1: {down: true}}}}}
  first: 'failure w-1: the interface flannel.1 is down'

- name: another interface is down
  patch:
    Machines: {w-1: {network: {links: {+: {name: eth1, down: true}}}}}

- name: kube-proxy is not healthy
  patch:
    Machines: {w-1: {network: {proxy: 503 Service Unavailable}}}
  first: 'failure w-1: kube-proxy is not healthy'

- name: a load balancer needs no pod network
  patch:
    Machines:
      +:
        Name: lb-1
        Role: load-balancer
        network: {noForwarding: true}

- name: the resolver is on loopback
  patch:
    Machines: {w-1: {network: {resolver: {unfit: 127.0.0.1 is a loopback address}}}}
  first: 'warning w-1: pods cannot use its resolver'

- name: the resolver is silent
  patch:
    Machines: {w-1: {network: {resolver: {silent: timeout}}}}
  first: 'warning w-1: names outside the cluster do not resolve'

- name: a selector keeps kube-proxy from all nodes
  patch:
    DaemonSets:
      items:
        kube-proxy:
          spec: {template: {spec: {nodeSelector: {disk: ssd}}}}
          status: {desiredNumberScheduled: 0}
    Pods: {items: {kube-proxy-*: null}}
  first: failure DaemonSet kube-system/kube-proxy has no pod on cp-1, cp-2, cp-3, w-1, w-2

# Webhooks and aggregated APIs

- name: a webhook works
  patch:
    Validating:
      items:
        - metadata: {name: guard}
          webhooks: [{name: guard.test, clientConfig: {service: {namespace: shop, name: web}}}]

- name: a webhook is slow
  patch:
    Validating:
      items:
        - metadata: {name: guard}
          webhooks: [{name: guard.test, clientConfig: {service: {namespace: shop, name: web}}}]
    Usage: {Webhooks: {guard.test: 1000000000}}
  first: warning the admission webhook guard.test is slow

- name: a webhook refuses connections
  patch:
    Validating:
      items:
        - metadata: {name: guard}
          webhooks: [{name: guard.test, clientConfig: {service: {namespace: shop, name: web}}}]
    Survey: {Failed: [{Kind: admission, Error: {Message: failed calling webhook "guard.test"}}]}
  first: failure the admission webhook guard.test fails
  effect: a new pod is not admitted

- name: a webhook's server is scaled to zero
  patch:
    Validating:
      items:
        - metadata: {name: guard}
          webhooks: [{name: guard.test, clientConfig: {service: {namespace: shop, name: web}}}]
    Slices: {items: {web-*: null}}
    Deployments: {items: {web: {spec: {replicas: 0}}}}
    Pods: {items: {web-*: null}}
  first: failure Deployment shop/web is scaled to 0
  effect: webhook guard.test fails

- name: an optional webhook has no server
  patch:
    Validating:
      items:
        - metadata: {name: guard}
          webhooks: [{name: guard.test, clientConfig: {service: {namespace: shop, name: web}}, failurePolicy: Ignore}]
    Slices: {items: {web-*: null}}
    Deployments: {items: {web: {spec: {replicas: 0}}}}
    Pods: {items: {web-*: null}}
  first: warning the admission webhook guard.test fails

- name: an aggregated API is unavailable
  patch:
    APIServices:
      Items:
        v1beta1.metrics.k8s.io:
          Status: {Conditions: {Available: {status: "False", reason: Timeout, message: no answer, lastTransitionTime: NOW-5m}}}
  first: failure APIService v1beta1.metrics.k8s.io is unavailable

- name: an aggregated API holds a namespace
  patch:
    APIServices:
      Items:
        v1beta1.metrics.k8s.io:
          Status: {Conditions: {Available: {status: "False", reason: Timeout, message: no answer, lastTransitionTime: NOW-5m}}}
    Namespaces:
      items:
        shop:
          metadata: {deletionTimestamp: NOW-5m}
          status: {conditions: [{type: NamespaceDeletionDiscoveryFailure, status: "True", message: discovery failed}]}
  first: failure APIService
  effect: namespace shop stays Terminating

# Pods

- name: a taint alone is normal
  patch:
    Nodes: {items: {w-1: {spec: {taints: [{key: gpu, effect: NoSchedule}]}}}}

- name: a taint keeps a pod away
  patch:
    Nodes: {items: {w-1: {spec: {taints: [{key: gpu, effect: NoSchedule}]}}}}
    Pods:
      items:
        +:
          metadata: {namespace: shop, name: job, uid: job, creationTimestamp: NOW-1h}
          spec: {}
          status:
            phase: Pending
            conditions: [{type: PodScheduled, status: "False", message: 2 node(s) had untolerated taint(s)}]
  first: 'failure w-1: the taint gpu:NoSchedule keeps pods away'
  effect: pod shop/job is Pending

- name: a taint on a node that the pod does not select
  patch:
    Nodes: {items: {w-1: {spec: {taints: [{key: gpu, effect: NoSchedule}]}}}}
    Pods:
      items:
        +:
          metadata: {namespace: shop, name: job, uid: job, creationTimestamp: NOW-1h}
          spec: {nodeSelector: {disk: ssd}}
          status:
            phase: Pending
            conditions: [{type: PodScheduled, status: "False", message: 2 node(s) had untolerated taint(s)}]
  first: 'failure pod shop/job is Pending: no node fits'

- name: a scheduling gate is normal
  patch:
    Pods:
      items:
        +:
          metadata: {namespace: shop, name: job, uid: job, creationTimestamp: NOW-1h}
          spec: {schedulingGates: [{name: quota}]}
          status:
            phase: Pending

- name: another scheduler is missing
  patch:
    Pods:
      items:
        +:
          metadata: {namespace: shop, name: job, uid: job, creationTimestamp: NOW-1h}
          spec: {schedulerName: batch}
          status:
            phase: Pending
  first: 'failure pod shop/job is Pending: no scheduler'

- name: a volume cannot be mounted
  patch:
    Pods:
      items:
        +:
          metadata: {namespace: shop, name: job, uid: job, creationTimestamp: NOW-1h}
          spec: {nodeName: w-1}
          status:
            phase: Pending
    Warnings:
      items:
        +:
          involvedObject: {uid: job}
          reason: FailedMount
          message: configmap "web" not found
  first: failure pod shop/job cannot mount a volume

- name: a pod may pull its image for two minutes
  patch:
    Pods:
      items:
        +:
          metadata: {namespace: shop, name: job, uid: job, creationTimestamp: NOW-2m}
          spec: {nodeName: w-1}
          status:
            phase: Pending
  first: warning some workloads are not ready # only the summary of status

- name: a pod does not start for three minutes
  patch:
    Pods:
      items:
        +:
          metadata: {namespace: shop, name: job, uid: job, creationTimestamp: NOW-3m}
          spec: {nodeName: w-1}
          status:
            phase: Pending
  first: failure pod shop/job does not start on w-1

- name: a container runs out of memory
  patch:
    Pods:
      items:
        +:
          metadata: {namespace: shop, name: job, uid: job, creationTimestamp: NOW-1h}
          spec: {nodeName: w-1}
          status:
            phase: Running
            containerStatuses: [{name: main, restartCount: 1, lastState: {terminated: {exitCode: 137, reason: OOMKilled}}}]
  first: failure pod shop/job runs out of memory

- name: a container crashes
  patch:
    Pods:
      items:
        +:
          metadata: {namespace: shop, name: job, uid: job, creationTimestamp: NOW-1h}
          spec: {nodeName: w-1}
          status:
            phase: Running
            containerStatuses: [{name: main, restartCount: 4, lastState: {terminated: {exitCode: 1, reason: Error}}}]
  first: failure pod shop/job crashes

- name: a container that crashes also fails its probe
  patch:
    Pods:
      items:
        +:
          metadata: {namespace: shop, name: job, uid: job, creationTimestamp: NOW-1h}
          spec: {nodeName: w-1}
          status:
            phase: Running
            containerStatuses: [{name: main, restartCount: 4, lastState: {terminated: {exitCode: 1, reason: Error}}}]
    Warnings:
      items:
        +:
          involvedObject: {uid: job}
          reason: Unhealthy
          message: Liveness probe failed
  first: failure pod shop/job crashes

- name: a liveness probe stops a container
  from: a liveness probe on the wrong port keeps killing a healthy container
  first: failure pod shop/cart-.* is restarted because its liveness probe fails

- name: a broken pod network explains a crash
  patch:
    Pods:
      items:
        +:
          metadata: {namespace: shop, name: job, uid: job, creationTimestamp: NOW-1h}
          spec: {nodeName: w-1}
          status:
            phase: Running
            containerStatuses: [{name: main, restartCount: 4, lastState: {terminated: {exitCode: 1, reason: Error}}}]
    Machines: {w-1: {network: {noForwarding: true}}}
  first: 'failure w-1: IP forwarding is off'
  effect: pod shop/job crashes

- name: it does not explain one on the host's network
  patch:
    Pods:
      items:
        +:
          metadata: {namespace: shop, name: job, uid: job, creationTimestamp: NOW-1h}
          spec: {nodeName: w-1, hostNetwork: true}
          status:
            phase: Running
            containerStatuses: [{name: main, restartCount: 4, lastState: {terminated: {exitCode: 1, reason: Error}}}]
    Machines: {w-1: {network: {noForwarding: true}}}
  first: 'failure w-1: IP forwarding is off'

- name: a container has recovered
  patch:
    Pods:
      items:
        +:
          metadata: {namespace: shop, name: job, uid: job, creationTimestamp: NOW-1h}
          spec: {nodeName: w-1}
          status:
            phase: Running
            conditions: [{type: Ready, status: "True"}]
            containerStatuses: [{ready: true, restartCount: 4, state: {running: {}}, lastState: {terminated: {startedAt: NOW-5m}}}]

- name: a Job need not be ready
  patch:
    Pods:
      items:
        +:
          metadata: {namespace: shop, name: job, uid: job, creationTimestamp: NOW-1h}
          spec: {nodeName: w-1, restartPolicy: Never}
          status:
            phase: Running
  first: warning some workloads are not ready # only the summary of status

- name: an init container takes long
  patch:
    Pods:
      items:
        +:
          metadata: {namespace: shop, name: job, uid: job, creationTimestamp: NOW-1h}
          spec: {nodeName: w-1}
          status:
            phase: Pending
            podIP: 10.244.1.99
  first: warning pod shop/job is not ready

- name: a pod that has failed is history
  patch:
    Pods:
      items:
        +:
          metadata: {namespace: shop, name: job, uid: job, creationTimestamp: NOW-1h}
          spec: {nodeName: w-1}
          status:
            phase: Failed
            reason: Evicted
            message: The node was low on memory.
            containerStatuses: [{name: main, state: {terminated: {exitCode: 128, reason: StartError, message: no such file}}}]

- name: a finalizer holds a pod
  patch:
    Pods:
      items:
        +:
          metadata: {namespace: shop, name: job, uid: job, creationTimestamp: NOW-1h, deletionTimestamp: NOW-5m, finalizers: [a/b]}
          spec: {nodeName: w-1}
          status:
            phase: Running
  first: failure pod shop/job stays Terminating

- name: a StatefulSet cannot create pods
  patch:
    StatefulSets:
      items:
        - metadata: {namespace: shop, name: db, uid: db}
    Warnings:
      items:
        +:
          involvedObject: {uid: db}
          reason: FailedCreate
          message: exceeded quota
  first: failure StatefulSet shop/db cannot create pods

- name: a webhook refuses the pods of a DaemonSet
  patch:
    Mutating:
      items:
        - metadata: {name: mesh}
          webhooks: [{name: mesh.test, clientConfig: {service: {namespace: mesh, name: gone}}}]
    DaemonSets:
      items:
        slipway-network:
          metadata: {uid: set}
          status: {currentNumberScheduled: 4}
    Warnings:
      items:
        +:
          involvedObject: {uid: set}
          reason: FailedCreate
          message: failed calling webhook
  first: failure the admission webhook mesh.test fails
  effect: DaemonSet kube-system/slipway-network cannot create pods

# Services and policies

- name: no pod of a Service is ready
  patch:
    Pods:
      items:
        web-*:
          metadata: {uid: web}
          status: {conditions: {Ready: {status: "False", lastTransitionTime: NOW-1m}}}
    Warnings:
      items:
        +:
          involvedObject: {uid: web}
          reason: Unhealthy
          message: Readiness probe failed
  first: failure pod shop/web-.* is not ready
  effect: Service shop/web has no ready pod

- name: its pods may be slow to start
  patch:
    Pods:
      items:
        web-*:
          metadata: {uid: web}
          status: {conditions: {Ready: {status: "False", lastTransitionTime: NOW-1m}}}
  first: warning some workloads are not ready # only the summary of status

- name: a Deployment may be scaled to zero
  patch:
    Deployments: {items: {web: {spec: {replicas: 0}}}}
    Pods: {items: {web-*: null}}

- name: the pods of a Deployment are missing
  patch:
    Pods: {items: {web-*: null}}
  first: failure Service shop/web selects no pod

- name: a target port has an unknown name
  patch:
    Services: {items: {web: {spec: {ports: [{port: 80, targetPort: http}]}}}}
  first: failure Service shop/web has the targetPort "http"

- name: one of two target ports has an unknown name
  patch:
    Services: {items: {web: {spec: {ports: {+: {port: 443, targetPort: https}}}}}}
  first: warning Service shop/web has the targetPort "https"

- name: ready pods are not in the endpoints
  patch:
    Slices: {items: {web-*: null}}
    Pods: {items: {web-*: {status: {conditions: {Ready: {lastTransitionTime: NOW-1m}}}}}}
  first: failure Service shop/web has no endpoints

- name: a Service without a selector may be empty
  patch:
    Slices: {items: {web-*: null}}
    Services: {items: {web: {spec: {selector: null}}}}

- name: a load balancer has no address
  patch:
    Services: {items: {web: {spec: {type: LoadBalancer}}}}
  first: warning Service shop/web of type LoadBalancer has no external address

- name: a load balancer has an address
  patch:
    Services:
      items:
        web:
          spec: {type: LoadBalancer}
          status: {loadBalancer: {ingress: [{ip: 192.0.2.1}]}}

- name: a policy opens only the port of the Service
  patch:
    Policies:
      items:
        - metadata: {namespace: shop, name: deny}
          spec: {policyTypes: [Ingress], ingress: [{ports: [{port: 80}]}]}
  first: warning NetworkPolicy shop/deny lets nobody reach Service web

- name: a policy opens a range with the target port
  patch:
    Policies:
      items:
        - metadata: {namespace: shop, name: deny}
          spec: {policyTypes: [Ingress], ingress: [{ports: [{port: 8000, endPort: 8080}]}]}

- name: a policy selects other pods
  patch:
    Policies:
      items:
        - metadata: {namespace: shop, name: deny}
          spec: {policyTypes: [Ingress, Egress], podSelector: {matchLabels: {app: db}}}

- name: a policy allows DNS only over TCP
  patch:
    Policies:
      items:
        - metadata: {namespace: shop, name: deny}
          spec: {policyTypes: [Egress], egress: [{ports: [{port: 53}]}]}
  first: warning NetworkPolicy shop/deny keeps pods from DNS

- name: a policy allows DNS
  patch:
    Policies:
      items:
        - metadata: {namespace: shop, name: deny}
          spec: {policyTypes: [Egress], egress: [{ports: [{port: 53, protocol: UDP}]}]}

- name: a policy allows DNS in kube-system
  patch:
    Policies:
      items:
        - metadata: {namespace: shop, name: deny}
          spec: {policyTypes: [Egress], egress: [{to: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: kube-system}}}]}]}

- name: a policy selects kube-system by a label that it lacks
  patch:
    Policies:
      items:
        - metadata: {namespace: shop, name: deny}
          spec: {policyTypes: [Egress], egress: [{to: [{namespaceSelector: {matchLabels: {name: kube-system}}}]}]}
  first: warning NetworkPolicy shop/deny keeps pods from DNS

# Claims

- name: a claim names an unknown class
  patch:
    Claims:
      items:
        - metadata:
            namespace: shop
            name: data
            uid: data
            creationTimestamp: NOW-1h
          spec: {storageClassName: fast}
          status: {phase: Pending}
    Pods:
      items:
        +:
          metadata: {namespace: shop, name: job, uid: job, creationTimestamp: NOW-1h}
          spec: {volumes: [{persistentVolumeClaim: {claimName: data}}]}
          status:
            phase: Pending
            conditions: [{type: PodScheduled, status: "False", message: 2 node(s) had untolerated taint(s)}]
  first: failure claim shop/data asks for the StorageClass "fast"
  effect: pod shop/job is Pending

- name: a claim has no class
  patch:
    Claims:
      items:
        - metadata:
            namespace: shop
            name: data
            uid: data
            creationTimestamp: NOW-1h
          spec: {}
          status: {phase: Pending}
  first: failure claim shop/data names no StorageClass

- name: a claim may wait for its first pod
  patch:
    Claims:
      items:
        - metadata:
            namespace: shop
            name: data
            uid: data
            creationTimestamp: NOW-1h
          spec: {storageClassName: local}
          status: {phase: Pending}

- name: a claim gets no volume
  patch:
    Claims:
      items:
        - metadata:
            namespace: shop
            name: data
            uid: data
            creationTimestamp: NOW-1h
            annotations: {volume.kubernetes.io/selected-node: w-1}
          spec: {storageClassName: local}
          status: {phase: Pending}
  first: 'failure claim shop/data is Pending: it has no volume'

- name: a claim waits for a provisioner that was changed
  patch:
    Claims:
      items:
        - metadata:
            namespace: shop
            name: data
            uid: data
            creationTimestamp: NOW-1h
            annotations: {volume.kubernetes.io/selected-node: w-1}
          spec: {storageClassName: local}
          status: {phase: Pending}
    Drift: [{ID: Deployment slipway-volumes/local-path-provisioner, Before: "replicas: 0", After: "replicas: 1"}]
  first: failure Deployment slipway-volumes/local-path-provisioner differs
  effect: claim shop/data is Pending

- name: a claim has lost its volume
  patch:
    Claims:
      items:
        - metadata:
            namespace: shop
            name: data
            uid: data
            creationTimestamp: NOW-1h
          spec: {volumeName: pv-1}
          status: {phase: Lost}
  first: failure claim shop/data is Lost

- name: a pod holds a deleted claim
  patch:
    Claims:
      items:
        - metadata:
            namespace: shop
            name: data
            uid: data
            creationTimestamp: NOW-1h
            deletionTimestamp: NOW-5m
            finalizers: [kubernetes.io/pvc-protection]
          spec: {volumeName: pv-1}
          status: {phase: Bound}
    Pods: {items: {web-*: {spec: {volumes: [{persistentVolumeClaim: {claimName: data}}]}}}}
  first: failure claim shop/data stays Terminating

# Explanations of objects

- name: a healthy pod
  explain: pod shop/web-

- name: a pod is explained before it has settled
  patch:
    Pods:
      items:
        +:
          metadata: {namespace: shop, name: job, uid: job, creationTimestamp: NOW-1s}
          spec: {nodeName: w-1}
          status:
            phase: Pending
    Warnings:
      items:
        +:
          involvedObject: {uid: job}
          reason: FailedMount
          message: configmap "web" not found
  explain: pod shop/job
  first: failure pod shop/job cannot mount
  stop: its volumes and network are set up

- name: a pod behind a gate
  patch:
    Pods:
      items:
        +:
          metadata: {namespace: shop, name: job, uid: job, creationTimestamp: NOW-1h}
          spec: {schedulingGates: [{name: quota}]}
          status:
            phase: Pending
  explain: pod shop/job
  first: failure pod shop/job waits for the scheduling gate quota
  stop: it has a node

- name: a pod that has failed
  patch:
    Pods:
      items:
        +:
          metadata: {namespace: shop, name: job, uid: job, creationTimestamp: NOW-1h}
          spec: {nodeName: w-1}
          status:
            phase: Failed
            reason: Evicted
            message: The node was low on memory.
            containerStatuses: [{name: main, state: {terminated: {exitCode: 128, reason: StartError, message: no such file}}}]
  explain: pod shop/job
  first: failure pod shop/job has failed
  stop: it has ended well

- name: a pod that has succeeded
  patch:
    Pods:
      items:
        +:
          metadata: {namespace: shop, name: job, uid: job, creationTimestamp: NOW-1h}
          spec: {nodeName: w-1}
          status:
            phase: Succeeded
  explain: pod shop/job

- name: a pod on a broken node
  patch:
    Pods:
      items:
        +:
          metadata: {namespace: shop, name: job, uid: job, creationTimestamp: NOW-1h}
          spec: {nodeName: w-1}
          status:
            phase: Running
            containerStatuses: [{name: main, restartCount: 4, lastState: {terminated: {exitCode: 1, reason: Error}}}]
    Machines: {w-1: {network: {noForwarding: true}}}
  explain: pod shop/job
  first: 'failure w-1: IP forwarding is off'
  effect: pod shop/job crashes
  stop: they keep running

- name: a pod without its image
  from: an image cannot be pulled
  explain: pod shop/typo
  first: failure pod shop/typo cannot pull
  stop: its images are there

- name: a pod without a scheduler
  from: an rbac clean-up took the scheduler's permissions away
  explain: pod shop/report
  first: 'failure cp-.: kube-scheduler lacks permissions'
  effect: pod shop/report is Pending
  stop: it has a node

- name: a healthy pod beside a broken one
  from: an image cannot be pulled
  explain: pod shop/web-

- name: a pod without an API
  from: two of three control planes are off
  explain: pod shop/web
  first: 'failure cp-1, cp-2: the machine does not answer'
  effect: no API server is ready
  stop: the API can be read

- name: a healthy Service
  explain: service shop/web

- name: an ExternalName Service
  patch:
    Services: {items: {web: {spec: {type: ExternalName, externalName: example.com}}}}
  explain: service shop/web

- name: a Service with a wrong selector
  from: a release changed a service's selector but not its pods' labels
  explain: service shop/web
  first: failure Service shop/web selects no pod
  stop: its selector matches pods

- name: a Service with a wrong target port
  from: a service's target port is one that its pods do not listen on
  explain: service shop/web
  first: failure .* nothing listens there
  stop: they have its target ports

- name: a Service without ready pods
  patch:
    Pods:
      items:
        web-*:
          metadata: {uid: web}
          status: {conditions: {Ready: {status: "False", lastTransitionTime: NOW-1m}}}
    Warnings:
      items:
        +:
          involvedObject: {uid: web}
          reason: Unhealthy
          message: Readiness probe failed
  explain: service shop/web
  first: failure pod shop/web-.* is not ready
  effect: has no ready pod
  stop: one of them is ready

- name: a Service that one node does not reach
  patch:
    Services: {items: {web: {spec: {clusterIP: 10.96.0.80}}}}
    Dials:
    - {Question: {From: cp-1, To: "10.96.0.80:80"}}
    - {Question: {From: w-1, To: "10.96.0.80:80"}, Answer: timeout}
    Machines: {w-1: {network: {noProxyRules: true}}}
  explain: service shop/web
  first: 'failure w-1: kube-proxy''s rules are gone'
  effect: Service shop/web does not answer on w-1
  stop: 10.96.0.80:80 answers on w-1

- name: a Service with local traffic need not answer everywhere
  patch:
    Services: {items: {web: {spec: {clusterIP: 10.96.0.80, internalTrafficPolicy: Local}}}}
    Dials:
    - {Question: {From: cp-1, To: "10.96.0.80:80"}}
    - {Question: {From: w-1, To: "10.96.0.80:80"}, Answer: timeout}
  explain: service shop/web

- name: a bound claim
  patch:
    Claims:
      items:
        - metadata:
            namespace: shop
            name: data
            uid: data
            creationTimestamp: NOW-1h
          spec: {volumeName: pv-1}
          status: {phase: Bound}
  explain: pvc shop/data

- name: a claim without a pod
  patch:
    Claims:
      items:
        - metadata:
            namespace: shop
            name: data
            uid: data
            creationTimestamp: NOW-1h
          spec: {storageClassName: local}
          status: {phase: Pending}
  explain: pvc shop/data
  first: failure claim shop/data waits until a pod
  stop: it does not wait for a pod

- name: a claim whose pod has no node
  patch:
    Claims:
      items:
        - metadata:
            namespace: shop
            name: data
            uid: data
            creationTimestamp: NOW-1h
          spec: {storageClassName: local}
          status: {phase: Pending}
    Pods:
      items:
        +:
          metadata: {namespace: shop, name: job, uid: job, creationTimestamp: NOW-1h}
          spec: {volumes: [{persistentVolumeClaim: {claimName: data}}]}
          status:
            phase: Pending
            conditions: [{type: PodScheduled, status: "False", message: 2 node(s) had untolerated taint(s)}]
  explain: pvc shop/data
  first: failure pod shop/job is Pending
  effect: claim shop/data waits
  stop: it does not wait for a pod

- name: a healthy node
  explain: node cp-1

- name: a node with a warning
  patch:
    Machines: {w-1: {kernel: [I/O error]}}
  explain: node w-1
  first: 'warning w-1: its kernel has reported errors'

- name: a node whose kubelet is stopped
  from: the kubelet is stopped
  explain: node w-1
  first: 'failure w-1: kubelet is stopped'
  effect: cannot use the kubelet
  stop: the kubelet works

- name: a healthy node beside it
  from: the kubelet is stopped
  explain: node w-2

- name: a cordoned node
  from: a node was left cordoned
  explain: node w-2
  first: 'failure w-2: the node is cordoned'
  stop: it takes new pods

- name: a node behind a firewall
  from: a firewall closes the kubelet's port
  explain: node w-1
  first: 'failure w-1: its firewall drops'
  effect: cannot use the kubelet
  stop: the API server reaches the kubelet

- name: a node that is off
  from: two of three control planes are off
  explain: node cp-1
  first: 'failure cp-1: the machine does not answer'
  stop: the machine answers

# Controllers

- name: a Job has failed
  patch:
    Jobs: {items: [{metadata: {namespace: shop, name: report}, status: {conditions: [{type: Failed, status: "True", reason: DeadlineExceeded, lastTransitionTime: NOW-5m}]}}]}
  first: 'warning Job shop/report has failed'

- name: a Job failed long ago
  patch:
    Jobs: {items: [{metadata: {namespace: shop, name: report}, status: {conditions: [{type: Failed, status: "True", lastTransitionTime: NOW-2h}]}}]}

- name: an autoscaler waits for its first metrics
  patch:
    Autoscalers: {items: [{metadata: {namespace: shop, name: web}, status: {conditions: [{type: ScalingActive, status: "False", reason: FailedGetResourceMetric, lastTransitionTime: NOW-2m}]}}]}
  first: 'warning HorizontalPodAutoscaler shop/web cannot scale'

- name: an autoscaler gets no metrics
  patch:
    Autoscalers: {items: [{metadata: {namespace: shop, name: web}, status: {conditions: [{type: ScalingActive, status: "False", reason: FailedGetResourceMetric, lastTransitionTime: NOW-9m}]}}]}
  first: 'failure HorizontalPodAutoscaler shop/web cannot scale'

- name: a rollout is paused
  patch:
    Deployments: {items: {web: {metadata: {managedFields: [{manager: kubectl}]}, spec: {paused: true}, status: {updatedReplicas: 0}}}}
  first: 'warning the rollout of Deployment shop/web is paused'

- name: a controller has lost its role
  patch:
    Deployments: &ignored {items: {web: {metadata: {generation: 9, creationTimestamp: NOW-1h, managedFields: [{manager: kubectl}]}}}}
    Machines: {cp-1: {staticPods: {kube-controller-manager: {said: 'forbidden: User "system:serviceaccount:kube-system:deployment-controller" cannot update'}}}}
  first: 'failure .*kube-controller-manager lacks permissions'
  effect: 'no controller acts on Deployment shop/web'

- name: a quota is no missing role
  patch:
    Deployments: *ignored
    Machines: {cp-1: {staticPods: {kube-controller-manager: {said: 'pods "x" is forbidden: exceeded quota'}}}}
  first: 'failure no controller acts on Deployment shop/web'

# The endpoint, and other servers that machines depend on

- name: the hosts file leads the endpoint's name to loopback
  patch:
    Machines:
      w-1:
        network: {api: connection refused}
        Reach:
          EndpointError: connection refused
          Name: {Wrong: true, Lookup: "/etc/hosts resolves the endpoint's name api to 127.0.1.1", Remedy: correct it}
  first: 'failure w-1: /etc/hosts resolves'
  effect: the kubelet cannot use the API

- name: the user's load balancer leads nowhere
  patch:
    Machines: {"*": {Reach: {EndpointError: connection refused, External: true}}}
  first: 'failure .*the endpoint does not lead to the API'

- name: pods have a former address of the endpoint
  patch:
    Machines: {w-1: {Reach: {Name: {StalePods: true, Lookup: "/etc/hosts resolves the endpoint's name api to 10.0.0.9"}}}}
  first: 'warning w-1: its pods have an earlier copy of /etc/hosts'

- name: the nameserver is inside the range of Services
  patch:
    Machines:
      w-1:
        network: {resolver: {silent: "no nameserver of /etc/resolv.conf answers: 10.96.5.5"}}
        Reach:
          Overlaps: [{kind: nameserver, host: 10.96.5.5, address: 10.96.5.5, source: /etc/resolv.conf, Setting: services, Range: 10.96.0.0/16}]
  first: 'w-1: names outside the cluster do not resolve: the nameserver 10.96.5.5 .* inside the range of services, 10.96.0.0/16'

- name: the nameserver is a Service
  patch:
    Machines:
      w-1:
        Reach:
          Overlaps: [{kind: nameserver, host: 10.96.5.5, address: 10.96.5.5, source: /etc/resolv.conf, Setting: services, Range: 10.96.0.0/16}]
    Services: {items: {web: {spec: {clusterIPs: [10.96.5.5]}}}}

- name: the root mount is not shared
  patch:
    Machines: {w-1: {privateRoot: true, network: {cni: there is no CNI configuration in /etc/cni/net.d}}}
  first: 'failure w-1: its root mount is not shared'
  effect: new pods get no network

- name: a control plane has obeyed a stop notice
  patch:
    Machines: {cp-2: {givenUp: true}}
  first: 'failure cp-2: it has stopped, since a restore or a recovery has given it up'
