cluster "prod" {
  kubernetes = "1.30.3"
}
node "cp-1" {
  role    = "control-plane"
  address = "10.0.0.11"
}
audit {
  webhook {
    url = "https://logs.example.com/kubernetes?token=hunter2"
  }
}
