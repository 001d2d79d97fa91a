cluster "prod" {
  kubernetes = "1.30.3"
}

load_balancer "node_local" {
  port = 10250
}

node "cp-1" {
  role    = "control-plane"
  address = "10.0.0.11"
}
node "cp-2" {
  role    = "control-plane"
  address = "10.0.0.12"
}
node "cp-3" {
  role    = "control-plane"
  address = "10.0.0.13"
}
