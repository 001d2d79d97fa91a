cluster "prod" {
  kubernetes = "1.30.3"
}

network {
  pods     = "fd00::/47"
  services = "fd01::/63"
}

node "cp-1" {
  role    = "control-plane"
  address = "fd02::11"
}
