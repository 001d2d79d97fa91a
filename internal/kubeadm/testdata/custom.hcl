# api.example.com:6443 stays as it is: whatever holds it is yours to look after. When all is taken over, the endpoint can be given to Slipway: free the address, and write load_balancer "vip" {}
# flannel: Slipway's own DaemonSet kube-system/slipway-network takes the place of kube-flannel/kube-flannel-ds, over the same device and with the same ranges
# pods can send only from their own addresses, unless you write network { policies = false }
# the API servers answer requests without credentials only for their health and for cluster-info, write an audit log, and have the admission plugin NodeRestriction
# kube-apiserver.pod.resources: cp-1, cp-2, cp-3: resources.requests.cpu is "900m" (Slipway's pod takes the place of this one)
# the Leases of the controller manager and the scheduler last 30 seconds instead of 15, unless you have set their timing
# cp-1, cp-2, cp-3: Slipway registers the node, issues and renews its certificates, and restricts the kubelet's own server, so these fields change: address, enableProfilingHandler, failCgroupV1, registerWithTaints, tlsCertFile, tlsCipherSuites, tlsMinVersion, tlsPrivateKeyFile
# w-1: Slipway registers the node, issues and renews its certificates, and restricts the kubelet's own server, so these fields change: address, enableProfilingHandler, failCgroupV1, registerWithTaints, rotateCertificates, serverTLSBootstrap, tlsCipherSuites, tlsMinVersion
cluster "kubernetes" {
  kubernetes = "${DEFAULT_VERSION}"
  endpoint   = "api.example.com:6443"
}

load_balancer "external" {
}

network {
  plugin       = "slipway"
  pods         = "10.244.0.0/16"
  services     = "10.96.0.0/12"
  proxy        = "ipvs"
  backend      = "vxlan"
  dns          = "cluster.local"
  node_ports   = "30000-31000"
  policies     = true
  external_ips = true
}

firewall {
  restrict = false
}

pki {
  algorithm  = "rsa-4096"
  extra_sans = ["kube.example.com"]
}

component "kube-apiserver" {
  flags = {
    audit-log-maxage = "3"
    bind-address     = "0.0.0.0"
  }
}

component "kube-proxy" {
  config = {
    conntrack = {
      maxPerCore            = 32768
      min                   = 131072
      tcpCloseWaitTimeout   = "1h"
      tcpEstablishedTimeout = "24h"
    }
  }
}

pod_security {
  enforce = "privileged"
}

kubelet {
  reserve = false
  config = {
    maxPods                         = 200
    podPidsLimit                    = -1
    seccompDefault                  = false
    serializeImagePulls             = false
    shutdownGracePeriod             = "0s"
    shutdownGracePeriodCriticalPods = "0s"
  }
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
