cluster {
  kubernetes = "1.30.3"
}

load_balancer {}

node {
  role    = "control-plane"
  address = "10.0.0.11"
}

variable {}

ssh {
  bastion {}
}
