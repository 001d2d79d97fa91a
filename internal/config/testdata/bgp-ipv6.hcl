cluster "prod" {
  kubernetes = "1.30.3"
}
node "cp-1" {
  role    = "control-plane"
  address = "fd00::11"
}
address_pool "public" {
  addresses = ["fd00::200-fd00::220"]
  bgp {
    asn        = 64512
    router_asn = 64513
    routers    = ["10.9.0.1"]
  }
}
