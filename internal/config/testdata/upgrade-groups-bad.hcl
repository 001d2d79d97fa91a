cluster "prod" {
  kubernetes = "1.30.3"
}

node "cp-1" {
  role    = "control-plane"
  address = "10.0.0.11"
  labels  = { rack = "a" }
}

node "w-1" {
  role    = "worker"
  address = "10.0.0.21"
  labels  = { rack = "b" }
}

upgrade {
  kubernetes = "1.30.1"
}

upgrade "control-planes" {
  nodes      = { rack = "a" }
  kubernetes = "1.30.1"
}

upgrade "newer" {
  nodes         = { rack = "b" }
  kubernetes    = "1.30.4"
  drain_timeout = "1h"

  check "ceph" {
    run = "true"
  }
}

upgrade "unknown" {
  nodes           = { rack = "b" }
  kubernetes      = "1.9.0"
  max_unavailable = 0
}
