# The source of docs/manual/differences.md. TestDifferences fails for a difference that no key matches, and for a key
# that matches none. It applies each hcl to a cluster file, and expects that to change one of the keys.
- title: Differences from kubeadm
  text: |
    What works on a cluster of kubeadm should work on Slipway's. This page lists how the two differ by default. A test compares their flags,
    component configurations, static pods and objects, for a cluster of one control plane and one worker.

- title: Security
  text: "[Security](security.md) says what each protects against."
  differences:
  - what: Pod Security enforces `baseline`, except in `kube-system` and Slipway's other namespaces
    why: A pod with a `hostPath` could read the cluster's keys
    hcl: pod_security { enforce = "privileged" }
    undo: Or for [one chart](charts.md#privileged-pods)
    keys: ['kube-apiserver --admission-control-config-file', 'kube-apiserver container.volumeMounts\[.*/admission.yaml\]', 'kube-apiserver metadata.annotations.slipway.dev/inputs']
  - what: Only the cluster's machines reach pods, ClusterIPs, etcd and the kubelets. Kubelets may list Nodes
    why: A neighbour with two routes would reach every pod
    hcl: firewall { restrict = false }
    keys: ['\w+ (kube-system/)?slipway:firewall']
  - what: Services get no `externalIPs`
    why: A tenant could take the traffic to any address
    hcl: network { external_ips = true }
    keys: ['kube-apiserver --enable-admission-plugins', 'ValidatingAdmissionPolicy(Binding)? slipway-external-ips']
  - what: Containers get the seccomp profile `RuntimeDefault`
    why: It closes much of the kernel to tenants. It also forbids `io_uring` and new user namespaces
    hcl: kubelet { config = { seccompDefault = false } }
    keys: ['kubelet seccompDefault']
  - what: A pod has at most 4,096 processes and threads
    why: One pod could take all of a machine
    hcl: kubelet { config = { podPidsLimit = -1 } }
    keys: ['kubelet podPidsLimit']
  - what: API servers listen only on the node's address
    why: Other networks of the machine do not reach them, and the balancer can use the same port
    hcl: component "kube-apiserver" { flags = { bind-address = "0.0.0.0" } }
    keys: ['kube-apiserver --bind-address']
  - what: Kubelets listen only on the node's address
    why: Other networks of the machine do not reach them
    hcl: kubelet { config = { address = "0.0.0.0" } }
    keys: ['kubelet address']
  - what: Profiling is off
    why: The CIS benchmark asks for it
    hcl: component "kube-apiserver" { flags = { profiling = "true" } }
    undo: Likewise for the scheduler and the controller manager
    keys: ['kube-(apiserver|controller-manager|scheduler) --profiling', 'kubelet enableProfilingHandler']
  - what: API servers and kubelets have only ECDHE and AES-GCM ciphers for TLS 1.2
    why: The others are weak
    hcl: component "kube-apiserver" { flags = { tls-cipher-suites = "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256,TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256" } }
    keys: ['kube-apiserver --tls-(cipher-suites|min-version)', 'kubelet tls(CipherSuites.*|MinVersion)', 'etcd --tls-min-version']
  - what: Requests are recorded in an audit log of at most 1.1 GB on each control plane
    why: Nobody can turn it on after a break-in
    undo: An [audit policy](../spec.md#audit) with the level `None`
    keys: ['kube-apiserver --audit-(log-(maxage|maxbackup|maxsize|path)|policy-file)', 'kube-apiserver container.volumeMounts\[.*audit.*\]']
  - what: Without credentials, at most the API's health and `cluster-info` can be read
    why: One wrong binding would open the cluster to everybody
    hcl: cluster { oidc_discovery = true }
    undo: That opens the public keys of tokens. Other paths stay closed, such as `/version`
    keys: ['kube-apiserver --authentication-config', 'kube-apiserver container.volumeMounts\[.*/authentication.yaml\]', 'kube-apiserver metadata.uid']
  - what: Secrets are encrypted in etcd
    why: Backups and snapshots do not show them
    undo: Not possible. Clients of the API see no difference
    keys: ['kube-apiserver --encryption-provider-config']
  - what: Authorization and client CAs come from files that Slipway updates
    why: Certificates can be [revoked](access.md#revoke-access)
    undo: Not possible. You can [add authorizers](files.md#files-for-flags)
    keys: ['kube-apiserver --(authorization-(config|mode)|client-ca-file)']
  - what: Kubelets have serving certificates of the cluster's CA. `kubelet-approver` approves their requests, and not a binding
    why: Nobody can pose as a kubelet. Add-ons need no `--kubelet-insecure-tls`
    undo: Not possible
    keys: ['kube-apiserver --kubelet-certificate-authority', 'kubelet serverTLSBootstrap', '\w+ (kube-system/)?(slipway:)?kubelet-approver(-summary)?',
      'ClusterRoleBinding kubeadm:node-autoapprove-.*', 'ClusterRoleBinding \w+:apiserver-kubelet-client']
  - what: "[Admission policies](security.md#admission-policies) protect Nodes from kubelets and service accounts"
    why: Root on one worker could take the pods and the traffic of others
    undo: Let the account delete Nodes. It then counts as a controller of nodes
    keys: ['ValidatingAdmissionPolicy(Binding)? slipway-(nodes|node-deletion|mirror-pods)']
  - what: A deleted Node loses its finalizers after a minute, or after 15 seconds if Slipway has deleted it
    why: Otherwise a worker could keep its Node, and the tokens of its pods would stay valid
    undo: Give the Node the label `node-restriction.kubernetes.io/keep-finalizers`. Slipway's own commands ignore that label
  - what: etcd runs as a user of its own, without capabilities
    why: The CIS benchmark asks for it
    undo: Not possible
    keys: ['etcd container.securityContext.*']
  - what: API servers trust the machine's CAs only with an `oidc` block without `ca`, or with files for their flags
    why: A change of the machine's packages cannot stop them
    undo: Give an admission webhook outside the cluster a `caBundle`
    keys: ['kube-(apiserver|controller-manager) container.volumeMounts\[.*/(ca-certificates|certs)\]']

- title: Availability
  text: A [`component` block](../spec.md#component) sets the flags of the control plane.
  differences:
  - what: Before an API server stops, it serves for 3 more seconds. Then its watches end, and open requests have up to 12 seconds to finish
    why: A balancer has time to switch to another one
    hcl: component "kube-apiserver" { flags = { shutdown-delay-duration = "0s", shutdown-watch-termination-grace-period = "0s" } }
    keys: ['kube-apiserver --shutdown-(delay-duration|watch-termination-grace-period)', 'kube-apiserver .*terminationGracePeriodSeconds']
  - what: One of 1,000 requests moves its connection
    why: The load spreads again after a restart
    hcl: component "kube-apiserver" { flags = { goaway-chance = "0" } }
    keys: ['kube-apiserver --goaway-chance']
  - what: Leaders have 25 seconds to renew their Lease, and not 10
    why: A busy control plane keeps its leaders
    hcl: component "kube-scheduler" { flags = { leader-elect-lease-duration = "15s" } }
    undo: Likewise for the controller manager
    keys: ['kube-(controller-manager|scheduler) --leader-elect-(lease-duration|renew-deadline)']
  - what: Each controller of the controller manager sends up to 100 requests a second, and not 20
    why: A new leader starts sooner
    hcl: component "kube-controller-manager" { flags = { kube-api-qps = "20", kube-api-burst = "30" } }
    keys: ['kube-controller-manager --kube-api-(qps|burst)']
  - what: etcd's database may have 8 GiB, and not 2
    why: A full database stops the cluster
    hcl: etcd { quota_gib = 2 }
    keys: ['etcd --quota-backend-bytes']
  - what: etcd compacts hourly, compares its members' data, and sends a heartbeat every 200 ms
    why: It does not fill up without an API server, finds damage, and sends fewer messages
    hcl: component "etcd" { flags = { auto-compaction-retention = "0", heartbeat-interval = "100" } }
    undo: The comparison stays on
    keys: ['etcd --(auto-compaction-(mode|retention)|feature-gates|heartbeat-interval)']
  - what: Workers tell [lost control planes that return](control-planes.md#if-lost-control-planes-return) to stop
    why: Those would form a second cluster
    keys: ['\w+ kube-system/slipway:stop-notices']
  - what: Nodes [reserve memory and CPU](settings.md#reserved-resources)
    why: Pods cannot starve the kubelet
    hcl: kubelet { reserve = false }
    keys: ['kubelet systemReserved.(cpu|memory)']
  - what: A machine that shuts down waits up to a minute for its pods
    why: Databases end cleanly
    hcl: kubelet { config = { shutdownGracePeriod = "0s" } }
    keys: ['kubelet shutdownGracePeriod(CriticalPods)?']
  - what: The kubelet starts with cgroup v1
    why: Older machines work. Preflight warns of them
    hcl: kubelet { config = { failCgroupV1 = true } }
    keys: ['kubelet (failCgroupV1|resolvConf)']
  - what: Static pods have other probes and requests, and no named ports
    why: A start is noticed within a second, and may take five minutes
    undo: Not possible
    keys: ['(etcd|kube-\S+) container.(\w+Probe|ports\[probe-port\]).*', 'etcd container.resources.requests.memory']

- title: Network and add-ons
  text: kubeadm brings only CoreDNS and kube-proxy. [Add-ons](addons.md) describes the others. `plugin` and `services` cannot change in a running cluster.
  differences:
  - what: There is a pod network. It is Slipway's own, and compatible with flannel
    why: A new cluster works, and enforces NetworkPolicies
    hcl: network { plugin = false }
    keys: ['\w+ (kube-system/)?slipway-network']
  - what: kube-proxy uses nftables
    why: It is faster with many Services. NodePorts answer only on the node's address
    hcl: network { proxy = "iptables" }
    keys: ['kube-proxy mode']
  - what: kube-proxy does not set connection tracking. Slipway sets the timeouts, but not the size of the table
    why: kube-proxy cannot do so on a machine that is a container
    hcl: component "kube-proxy" { config = { conntrack = { maxPerCore = 32768 } } }
    keys: ['kube-proxy conntrack.*']
  - what: The IPv4 range of Services is a /16, and not a /12
    why: It overlaps fewer networks
    hcl: network { services = "10.96.0.0/12" }
    keys: ['kube-(apiserver|controller-manager) --service-cluster-ip-range']
  - what: The pods of kube-proxy are replaced 10 % at a time, have requests, notice a dead connection within 7 seconds, and load no modules
    why: Services follow a move of the endpoint
    undo: "[Bring your own](other-networks.md), with `plugin = false` and `proxy = false`"
    keys: ['DaemonSet kube-system/kube-proxy spec.(updateStrategy|template).*', 'Role(Binding)? kube-system/kube-proxy']
  - what: If possible, CoreDNS runs on two nodes in two zones. It has a disruption budget, and [imports `coredns-custom`](addons.md#extend-them)
    why: A drain never takes both replicas, and an apply keeps your entries
    hcl: dns { enabled = false }
    keys: ['Deployment kube-system/coredns spec.(strategy|template).*', 'PodDisruptionBudget kube-system/coredns', 'Corefile import .*']
  - what: There is a metrics-server
    why: "`kubectl top` and autoscalers work"
    hcl: metrics_server { enabled = false }
    keys: ['\w+ (kube-system/|system:)?metrics-server.*', 'APIService v1beta1.metrics.k8s.io']
  - what: There is a default StorageClass `local`. A default class that you create later takes precedence
    why: Claims get a volume
    hcl: volumes { enabled = false }
    keys: ['StorageClass local', '\w+ (slipway:local-path-provisioner|slipway-volume.*)']
  - what: There is a cloud controller
    why: Pods leave [dead machines](dead-machines.md) that have a BMC
    hcl: cloud { enabled = false }
    keys: ['\w+ (kube-system/)?slipway[-:](cloud-controller|inventory)', 'kubelet registerWithTaints.*']

- title: kubeadm's own objects
  text: Software that reads these needs to be given the ranges of pods and Services.
  differences:
  - what: The ConfigMaps `kubeadm-config` and `kubelet-config` are missing
    why: A stray `kubeadm upgrade` stops
    undo: "[Hand the cluster over](to-kubeadm.md)"
    keys: ['\w+ kube-system/(kubeadm:(nodes-)?)?kube(adm|let)-config']
  - what: Bootstrap tokens have no rights, and `cluster-info` needs credentials
    why: Machines get their certificates over SSH
    undo: "`slipway token create`, or the token that `slipway init` makes"
    keys: ['\w+ kubeadm:(get-nodes|kubelet-bootstrap)', '\w+ kube-public/kubeadm:bootstrap-signer-clusterinfo']

- title: Programs
  text: |
    Slipway compiles upstream's Go modules, without patches, [several programs to a file](../design/releases.md#several-programs-in-one-file).
    These differences cannot be turned off.
  differences:
  - what: Images come from the bundle, have other names, and are never pulled. Static pods have a fixed UID and a digest of their inputs
    why: No machine needs a registry, and changed settings restart their pod
    keys: ['\S+ container.image(PullPolicy)?', '\S+ metadata.(uid|annotations.slipway.dev/inputs)', 'kube-scheduler container.volumeMounts\[.*/pki/scheduler\]']
  - what: Before etcd starts, our code checks that the member still has its data
    why: A member with an unmounted disk would start empty, and lose writes
    keys: ['etcd container.(env\[SLIPWAY_ETCD_MARK\].*|volumeMounts\[.*/etcd-mark-.*\])', 'etcd --initial-cluster-(state|token)']
  - what: The programs of Kubernetes report a version such as `v1.37.3+slipway`
    why: They are not upstream's builds
  - what: etcd drops lines of its log once a megabyte is unread
    why: It would hang with containerd
  - what: Our code runs in the process of kube-proxy, and starts it again if another program removes its rules
    why: Services would stay broken for up to an hour
  - what: CoreDNS lacks the plugins that ask a cloud, a tracing service or another database, such as `route53` and `etcd`. It also lacks `on`
    why: They would be most of the program
  - what: "The libraries in `distro/minimums.txt` may be newer than upstream's"
    why: They have security fixes, or all programs share one version
