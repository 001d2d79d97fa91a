cluster "prod" {
  kubernetes = "1.30.3"
}
node "cp-1" {
  role    = "control-plane"
  address = "10.0.0.11"
}
audit {
  policy = "apiVersion: audit.k8s.io/v1\nkind: Policy\nrules:\n- level: Everything\n"
  webhook {
    url = "http://logs.example.com"
  }
}
