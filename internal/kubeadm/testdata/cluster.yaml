apiVersion: v1
kind: ConfigMap
metadata: {name: kubeadm-config, namespace: kube-system}
data:
  ClusterConfiguration: |
    apiServer:
      certSANs:
      - kube.example.com
    apiVersion: kubeadm.k8s.io/v1beta4
    certificatesDir: /etc/kubernetes/pki
    clusterName: kubernetes
    controlPlaneEndpoint: api.example.com:6443
    encryptionAlgorithm: RSA-2048
    etcd:
      local:
        dataDir: /var/lib/etcd
    kind: ClusterConfiguration
    kubernetesVersion: v${DEFAULT_VERSION}
    networking:
      dnsDomain: cluster.local
      podSubnet: 10.244.0.0/16
      serviceSubnet: 10.96.0.0/12
---
apiVersion: v1
kind: ConfigMap
metadata: {name: kubelet-config, namespace: kube-system}
data:
  kubelet: |
    apiVersion: kubelet.config.k8s.io/v1beta1
    kind: KubeletConfiguration
    cgroupDriver: systemd
    clusterDNS: [10.96.0.10]
    clusterDomain: cluster.local
    cpuManagerReconcilePeriod: 0s
    failSwapOn: true
    kubeAPIQPS: 0
    logging: {flushFrequency: 0, options: {json: {infoBufferSize: "0"}}, verbosity: 0}
    maxPods: 0
    memorySwap: {}
    staticPodPath: /etc/kubernetes/manifests
    rotateCertificates: true
---
apiVersion: v1
kind: ConfigMap
metadata: {name: kube-proxy, namespace: kube-system}
data:
  config.conf: |
    apiVersion: kubeproxy.config.k8s.io/v1alpha1
    kind: KubeProxyConfiguration
    clusterCIDR: 10.244.0.0/16
    mode: ""
    iptables: {masqueradeAll: false, syncPeriod: 0s}
    ipvs: {strictARP: false, excludeCIDRs: null}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: coredns, namespace: kube-system}
data:
  Corefile: | # the tests add kubeadm's
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: coredns, namespace: kube-system}
spec:
  selector:
    matchLabels:
      k8s-app: kube-dns # selector
  template: {metadata: {labels: {k8s-app: kube-dns}}, spec: {containers: [{name: coredns, image: x}]}}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: kube-flannel-cfg, namespace: kube-flannel}
data:
  net-conf.json: |
    {"Network": "10.244.0.0/16", "EnableNFTables": false, "Backend": {"Type": "vxlan"}}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {namespace: kube-system, name: kube-proxy}
status: {observedGeneration: 1, desiredNumberScheduled: 4}
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: kube-flannel-ds
  namespace: kube-flannel
spec:
  selector: {matchLabels: {app: flannel}}
  template: {metadata: {labels: {app: flannel}}, spec: {containers: [{name: kube-flannel, image: x}]}}
---
apiVersion: v1
kind: Node
metadata:
  name: cp-1
  labels:
    kubernetes.io/hostname: cp-1
    node-role.kubernetes.io/control-plane: ""
spec: {taints: [{key: node-role.kubernetes.io/control-plane, effect: NoSchedule}]}
status:
  addresses: [{type: InternalIP, address: 10.0.0.11}]
  nodeInfo:
    architecture: amd64 # cp-1
    operatingSystem: linux
    containerRuntimeVersion: containerd://2.1.0 # cp-1
    kubeletVersion: v${DEFAULT_VERSION} # cp-1
---
apiVersion: v1
kind: Node
metadata:
  name: cp-2
  labels:
    kubernetes.io/hostname: cp-2
    node-role.kubernetes.io/control-plane: cp-2-is-one
spec: {taints: []}
status:
  addresses: [{type: InternalIP, address: 10.0.0.12}]
  nodeInfo:
    architecture: amd64 # cp-2
    operatingSystem: linux
    containerRuntimeVersion: containerd://2.1.0 # cp-2
    kubeletVersion: v${DEFAULT_VERSION} # cp-2
---
apiVersion: v1
kind: Node
metadata:
  name: cp-3
  labels:
    kubernetes.io/hostname: cp-3
    node-role.kubernetes.io/control-plane: cp-3-is-one
spec: {taints: []}
status:
  addresses: [{type: InternalIP, address: 10.0.0.13}]
  nodeInfo:
    architecture: amd64 # cp-3
    operatingSystem: linux
    containerRuntimeVersion: containerd://2.1.0 # cp-3
    kubeletVersion: v${DEFAULT_VERSION} # cp-3
---
apiVersion: v1
kind: Node
metadata:
  name: w-1
  labels:
    kubernetes.io/hostname: w-1
    zone: a
spec: {podCIDRs: [10.244.3.0/24]}
status:
  addresses: [{type: InternalIP, address: 10.0.0.21}]
  nodeInfo:
    architecture: amd64 # w-1
    operatingSystem: linux
    containerRuntimeVersion: containerd://2.1.0 # w-1
    kubeletVersion: v${DEFAULT_VERSION} # w-1
---
apiVersion: v1
kind: Pod
metadata:
  name: kube-apiserver-cp-1
  namespace: kube-system
  labels: {component: kube-apiserver, tier: control-plane}
spec:
  nodeName: cp-1
  containers:
  - name: kube-apiserver
    image: registry.k8s.io/kube-apiserver:v${DEFAULT_VERSION}
    command:
    - kube-apiserver
    - --advertise-address=10.0.0.11
    - --allow-privileged=true
    - --authorization-mode=Node,RBAC
    - --client-ca-file=/etc/kubernetes/pki/ca.crt
    - --enable-admission-plugins=NodeRestriction
    - --enable-bootstrap-token-auth=true
    - --etcd-servers=https://127.0.0.1:2379
    - --secure-port=6443
    - --service-account-issuer=https://kubernetes.default.svc.cluster.local
    - --service-account-key-file=/etc/kubernetes/pki/sa.pub
    - --service-account-signing-key-file=/etc/kubernetes/pki/sa.key
    - --service-cluster-ip-range=10.96.0.0/12
---
apiVersion: v1
kind: Pod
metadata:
  name: kube-controller-manager-cp-1
  namespace: kube-system
  labels: {component: kube-controller-manager, tier: control-plane}
spec:
  nodeName: cp-1
  containers:
  - name: kube-controller-manager
    image: registry.k8s.io/kube-controller-manager:v${DEFAULT_VERSION}
    command:
    - kube-controller-manager
    - --allocate-node-cidrs=true
    - --bind-address=127.0.0.1
    - --cluster-cidr=10.244.0.0/16
    - --cluster-name=kubernetes
    - --controllers=*,bootstrapsigner,tokencleaner
    - --leader-elect=true
---
apiVersion: v1
kind: Pod
metadata:
  name: etcd-cp-1
  namespace: kube-system
  labels: {component: etcd, tier: control-plane}
spec:
  nodeName: cp-1
  containers:
  - name: etcd
    image: registry.k8s.io/etcd:3.6.6-0
    command:
    - etcd
    - --data-dir=/var/lib/etcd
    - --feature-gates=InitialCorruptCheck=true
    - --name=cp-1
    - --snapshot-count=10000
