# api.example.com:6443 stays as it is: whatever holds it is yours to look after. When all is taken over, the endpoint can be given to Slipway: free the address, and write load_balancer "vip" {}
# kube-apiserver: --audit-log-maxage=3 is not set by Slipway
# kubelet: kubeAPIQPS: 90 is not set by Slipway
# flannel: Slipway's own DaemonSet kube-system/flannel takes the place of kube-flannel/kube-flannel-ds, over the same device and with the same ranges
# CoreDNS: its Corefile (ConfigMap kube-system/coredns) is not the one that kubeadm writes, and Slipway's takes its place: what was added to it, such as zones of your own, ends
cluster "kubernetes" {
  kubernetes = "${DEFAULT_VERSION}"
  endpoint   = "api.example.com:6443"
}

load_balancer "external" {
}

network {
  plugin     = "flannel"
  pods       = "10.244.0.0/16"
  services   = "10.96.0.0/12"
  proxy      = "ipvs"
  backend    = "vxlan"
  dns        = "cluster.local"
  node_ports = "30000-31000"
  policies   = true
}

pki {
  algorithm  = "rsa-4096"
  extra_sans = ["kube.example.com"]
}

kubelet {
  max_pods = 200
}

cloud {
  provider = "slipway"
}

node "cp-1" {
  role    = "control-plane"
  address = "10.0.0.11"
  taints  = ["node-role.kubernetes.io/control-plane:NoSchedule"]
}

node "cp-2" {
  role    = "control-plane"
  address = "10.0.0.12"
  taints  = []
}

node "cp-3" {
  role    = "control-plane"
  address = "10.0.0.13"
  taints  = []
}

node "w-1" {
  role    = "worker"
  address = "10.0.0.21"
  labels = {
    zone = "a"
  }
}
