cluster "prod" {
  kubernetes = "${DEFAULT_VERSION}"
  endpoint   = "10.0.0.100:6443"
}

load_balancer "vip" {}

ssh {
  user        = "debian"
  private_key = "id_ed25519"
  known_hosts = "known_hosts"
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

node "w-1" {
  role    = "worker"
  address = "10.0.0.21"
}
