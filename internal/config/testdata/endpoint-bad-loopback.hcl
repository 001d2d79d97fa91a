cluster "prod" {
  kubernetes = "1.30.3"
  endpoint   = "127.0.0.1:6443"
}

load_balancer "vip" {}

node "cp-1" {
  role    = "control-plane"
  address = "10.0.0.11"
}
