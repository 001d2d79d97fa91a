cluster "prod" {
  kubernetes = "1.30.3"
}

network {
  pods = "10.244.0.0/25"
}

node "cp-1" {
  role    = "control-plane"
  address = "10.0.0.11"
}
