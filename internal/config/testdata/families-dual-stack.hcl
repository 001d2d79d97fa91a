cluster "prod" { kubernetes = "1.30.3" }
network {
  pods       = ["fd00:10:244::/48", "10.244.0.0/16"]
  services   = "10.96.0.0/16"
  mtu        = 1200
  masquerade = false
}
node "cp-1" {
  role    = "control-plane"
  address = ["10.0.0.11", "fd00::11"]
}
node "w-1" {
  role    = "worker"
  address = "10.0.0.21"
}
node "w-2" {
  role    = "worker"
  address = ["fd00::22", "10.0.0.22"]
}
node "w-3" {
  role    = "worker"
  address = ["10.0.0.23", "fe80::23"]
}
node "w-4" {
  role    = "worker"
  address = ["10.0.0.24", "10.0.0.124"]
}
node "w-5" {
  role    = "worker"
  address = "10.0.0.25,fd00::25"
}
node "w-6" {
  role    = "worker"
  address = ["10.0.0.26", "fd00::11"]
}
node "w-7" {
  role    = "worker"
  address = []
}
node "w-8" {
  role    = "worker"
  address = ["10.0.0.28", "fd00:10:244::28"]
}
component "kube-controller-manager" {
  flags = { node-cidr-mask-size = "23" }
}
