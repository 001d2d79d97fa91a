cluster "prod" {
  kubernetes = "1.30.3"
}
node "cp-1" {
  role    = "control-plane"
  address = "10.0.0.11"
}
pod_security {
  enforce           = "strict"
  warn              = "restrictd"
  exempt_namespaces = ["monitoring", "Monitoring", "monitoring"]
}
kubelet {
  pod_pids_limit = 0
}
