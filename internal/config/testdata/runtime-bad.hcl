cluster "prod" {
  kubernetes = "1.30.3"
}
node "cp-1" {
  role    = "control-plane"
  address = "10.0.0.11"
  labels  = { gpu = "yes" }
}
runtime "runc" {
  program = "runc"
  config  = "/etc/runc.toml"
}
runtime "GPU" {}
runtime "gvisor" {
  program = "/usr/local/bin/runsc"
  shim    = "runsc"
}
runtime "gvisor" {
  shim   = "io.containerd.runsc.v1"
  config = "/etc/containerd/\"runsc\".toml"
  nodes  = { gpu = "no" }
}
