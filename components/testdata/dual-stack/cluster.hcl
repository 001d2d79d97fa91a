# The usual cluster, with IPv6 as its secondary family.
cluster "prod" {
  kubernetes = "1.30.3"
  endpoint   = "10.0.0.100:6443"
}

load_balancer "vip" { interface = "eth1" }

node "cp-1" {
  role    = "control-plane"
  address = ["10.0.0.11", "fd00::11"]
}

node "cp-2" {
  role    = "control-plane"
  address = ["10.0.0.12", "fd00::12"]
}

node "cp-3" {
  role    = "control-plane"
  address = ["10.0.0.13", "fd00::13"]
}

node "w-1" {
  role    = "worker"
  address = ["10.0.0.21", "fd00::21"]
  labels = {
    zone                              = "a"
    disk                              = "fast"
    "example.com/pool"                = "blue"
    "topology.kubernetes.io/zone"     = "a"
    "node-role.kubernetes.io/storage" = "yes"
  }
  taints = ["dedicated=storage:NoSchedule"]
}

node "w-2" {
  role    = "worker"
  address = ["10.0.0.22", "fd00::22"]
}
