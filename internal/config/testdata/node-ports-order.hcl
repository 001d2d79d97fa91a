cluster "prod" {
  kubernetes = "1.30.3"
}

network {
  node_ports = "40000-30000"
}

node "cp-1" {
  role    = "control-plane"
  address = "10.0.0.11"
}
