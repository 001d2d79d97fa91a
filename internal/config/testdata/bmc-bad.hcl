cluster "a" {
  kubernetes = "1.30.3"
}

node "cp" {
  role    = "control-plane"
  address = "10.0.0.11"
  zone    = "rack 1"
  region  = "north"
  labels  = { "topology.kubernetes.io/region" = "south" }
  bmc {
    address       = "http://10.0.1.11"
    user          = "admin:admin"
    password_file = "missing"
    fingerprint   = "ab:cd"
    system        = "/redfish/v1/Systems/1"
    fence         = true
  }
}

node "w" {
  for_each = { a = "10.0.0.21", b = "10.0.0.22" }
  role     = "worker"
  address  = each.value
  bmc {
    address = "10.0.1.21"
    user    = "admin"
  }
}
