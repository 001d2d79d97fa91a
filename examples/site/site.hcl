# What production and staging share. Each adds a small file of its own:
#
#   slipway apply -f site.hcl -f production.hcl
#   slipway apply -f site.hcl -f staging.hcl
#
# The machines come from a CSV file, as an inventory system exports it. The passwords come from the environment, for example
# with sops exec-env secrets.yaml 'slipway apply -f site.hcl -f production.hcl'.

locals {
  # Spaces around a cell, and capitals in the name of a column, mean nothing.
  rows     = [for row in csvdecode(file(local.inventory)) : { for column, cell in row : lower(trimspace(column)) => trimspace(cell) }]
  machines = { for row in local.rows : row.name => row }
}

load_balancer "vip" {}

ssh {
  user        = "debian"
  private_key = "~/.ssh/id_ed25519"
  known_hosts = "known_hosts"
}

registry "registry.example.com" {
  user          = "cluster"
  password_file = "env:REGISTRY_PASSWORD"
}

backup {
  enabled    = local.backups
  schedule   = "hourly"
  recipients = ["age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p"]
}

# Commands choose nodes by these labels, too: slipway maintain -l pool=gpu
node "machine" {
  for_each = local.machines
  name     = each.key
  role     = each.value.role
  address  = each.value.address
  zone     = each.value.rack
  labels   = each.value.pool == "" ? {} : { pool = each.value.pool }
  taints   = each.value.pool == "gpu" ? ["dedicated=gpu:NoSchedule"] : null

  bmc {
    address       = each.value.bmc
    user          = "slipway"
    password_file = "env:BMC_PASSWORD"
  }
}
