cluster "prod" {
  kubernetes = "1.37.3"
  endpoint   = "10.0.0.100:6443"
}

load_balancer "vip" {
  router_id = 51
}

network {
  plugin     = "slipway"
  pods       = "10.244.0.0/16"
  services   = "10.96.0.0/16"
  proxy      = "nftables"
  backend    = "vxlan"
  dns        = "cluster.local"
  node_ports = "30000-32767"
  policies   = true
}

firewall {
  restrict = true
}

pki {
  algorithm   = "ecdsa-p256"
  ca_lifetime = "3650d"
  lifetime    = "365d"
}

etcd {
  quota_gib = 8
}

upgrade {
  max_unavailable = "10%"
  drain_timeout   = "5m"
  gate_timeout    = "3m"
}

upgrade "w-1" {
  nodes = {
    "kubernetes.io/hostname" = "w-1"
  }
  kubernetes = "1.36.8"
}

volumes {
  enabled   = false
  directory = "/var/lib/volumes"
}

cloud {
  provider = "slipway"
}

node "cp-1" {
  role    = "control-plane"
  address = "10.0.0.11"
}

node "w-1" {
  role    = "worker"
  address = "10.0.0.21"
}
