# Terraform or OpenTofu makes the machines, and Slipway the cluster:
#
#   terraform apply && terraform output -json > output.json
#   slipway node scan && slipway apply

locals {
  output = jsondecode(file("output.json"))
}

cluster "prod" {
  kubernetes = "1.37.3"
  endpoint   = "10.0.0.100:6443"
}

load_balancer "vip" {}

ssh {
  user        = "debian"
  private_key = "~/.ssh/id_ed25519"
  known_hosts = "known_hosts"
}

node "cp" {
  for_each = local.output.control_planes.value
  name     = each.key
  role     = "control-plane"
  address  = each.value
}

node "w" {
  for_each = local.output.workers.value
  name     = each.key
  role     = "worker"
  address  = each.value
}
