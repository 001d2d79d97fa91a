cluster "prod" {
  kubernetes = "1.30.3"
  endpoint   = "10.0.0.100:6443"
}
load_balancer "vip" {}
node "cp-1" {
  role    = "control-plane"
  address = "10.0.0.11"
}
address_pool "numbers" {
  addresses = ["203.0.113.0/28"]
  bgp {
    asn        = 0
    router_asn = 4294967295
    routers    = ["10.9.0.300", "127.0.0.1", "fd00::1", "10.0.0.11", "10.0.0.100", "203.0.113.1", "10.9.0.1", "10.9.0.1"]
    hold_time  = "2s"
    nodes      = { rack = "1" }
  }
}
address_pool "passwords" {
  addresses = ["203.0.113.16/28"]
  bgp {
    asn           = 64512
    router_asn    = 64513
    routers       = ["10.9.0.2"]
    password_file = "keys/open"
  }
  bgp {
    asn            = 64512
    router_asn     = 64513
    routers        = ["10.9.0.3"]
    authentication = "md5"
  }
  bgp {
    asn            = 64512
    router_asn     = 64513
    routers        = []
    authentication = "ao"
    password_file  = "keys/long"
  }
}
address_pool "again" {
  addresses = ["203.0.113.32/28"]
  bgp {
    asn        = 64512
    router_asn = 64999
    routers    = ["10.9.0.3"]
    password   = "hunter2"
  }
}
