cluster "prod" {
  kubernetes = "1.30.3"
}
node "cp-1" {
  role    = "control-plane"
  address = "10.0.0.11"
}
proxy {
  http_proxy  = "proxy.example.com:3128"
  https_proxy = "http://anna:hunter2@proxy.example.com:3128"
  no_proxy    = ["a,b", "10.0.0.0/33", ".example.com"]
}
