# The nodes come from an Ansible inventory in YAML, with Kubespray's groups. Hosts in neither group are left alone.

locals {
  inventory      = yamldecode(file("inventory.yaml")).all
  control_planes = keys(local.inventory.children.kube_control_plane.hosts)
  workers        = keys(local.inventory.children.kube_node.hosts)
}

cluster "prod" {
  kubernetes = "1.37.3"
  endpoint   = "10.0.0.100:6443"
}

load_balancer "vip" {}

ssh {
  user        = local.inventory.vars.ansible_user
  private_key = "~/.ssh/id_ed25519"
  known_hosts = "known_hosts"
}

node "host" {
  for_each    = { for name in setunion(local.control_planes, local.workers) : name => local.inventory.hosts[name] }
  name        = each.key
  role        = contains(local.control_planes, each.key) ? "control-plane" : "worker"
  address     = lookup(each.value, "ip", each.value.ansible_host)
  ssh_address = each.value.ansible_host
  labels      = lookup(each.value, "node_labels", null)

  ssh {
    port = lookup(each.value, "ansible_port", null)
  }
}
