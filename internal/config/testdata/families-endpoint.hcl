cluster "prod" {
  kubernetes = "1.30.3"
  endpoint   = "[fd00::100]:6443"
}

load_balancer "vip" {}

node "cp-1" {
  role    = "control-plane"
  address = "10.0.0.11"
}
