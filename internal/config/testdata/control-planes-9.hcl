cluster "prod" {
  kubernetes = "1.30.3"
  endpoint   = "10.0.0.100:6443"
}

load_balancer "vip" {}

node "cp-1" {
  role    = "control-plane"
  address = "10.0.0.11"
}
node "cp-2" {
  role    = "control-plane"
  address = "10.0.0.12"
}
node "cp-3" {
  role    = "control-plane"
  address = "10.0.0.13"
}
node "cp-4" {
  role    = "control-plane"
  address = "10.0.0.14"
}
node "cp-5" {
  role    = "control-plane"
  address = "10.0.0.15"
}
node "cp-6" {
  role    = "control-plane"
  address = "10.0.0.16"
}
node "cp-7" {
  role    = "control-plane"
  address = "10.0.0.17"
}
node "cp-8" {
  role    = "control-plane"
  address = "10.0.0.18"
}
node "cp-9" {
  role    = "control-plane"
  address = "10.0.0.19"
}
