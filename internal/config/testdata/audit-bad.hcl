cluster "prod" {
  kubernetes = "1.30.3"
}
node "cp-1" {
  role    = "control-plane"
  address = "10.0.0.11"
}
audit {
  policy = "keys/garbage"
  webhook {
    url = "https://log:hunter2@logs.example.com"
    ca  = "keys/garbage"
  }
}
