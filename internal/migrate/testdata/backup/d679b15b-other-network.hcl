cluster "a" {
  kubernetes = "1.37.3"
  endpoint   = "10.0.0.1:6443"
}

network {
  plugin       = "none"
  pods         = "none"
  services     = "10.96.0.0/16"
  proxy        = "none"
  dns          = "cluster.local"
  node_ports   = "30000-32767"
  external_ips = false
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
  max_unavailable = "1"
  drain_timeout   = "5m"
  gate_timeout    = "3m"
}

kubelet {
  reserve = true
}

volumes {
  directory = "/var/lib/volumes"
}

cloud {
  provider = "none"
}

node "cp" {
  role    = "control-plane"
  address = "10.0.0.1"
}
