# The nodes come from an Ansible inventory in YAML, with Kubespray's groups. Hosts in neither group are left alone.

locals {
  inventory = yamldecode(file("inventory.yaml"))
  groups    = merge(local.inventory, try(local.inventory.all.children, {}))

  # Each of the two groups, followed by its children. A child may be defined in place, or among the other groups.
  parts = { for group in ["kube_control_plane", "kube_node"] : group => concat([local.groups[group]], flatten([
    for name, child in merge(try(local.groups[group].children, {})) : [child, try(local.groups[name], null)]
  ])) }
  # Deeper groups are an error, because their hosts would silently leave the cluster.
  deeper = [for part in flatten([for parts in local.parts : slice(parts, 1, length(parts))]) :
    tonumber("List the hosts of ${join(", ", keys(part.children))} one group further up") if length(try(keys(part.children), [])) > 0
  ]

  # A host's own variables win over those of its groups, and these over those of all. Any of them may be missing.
  hosts = { for group, parts in local.parts : group => merge([for part in parts : {
    for name, vars in merge(try(part.hosts, {})) : name => merge(
      try(local.groups.all.vars, {}), try(parts[0].vars, {}), try(part.vars, {}), try(local.groups.all.hosts[name], {}), vars,
    )
  }]...) }
  control_planes = keys(local.hosts.kube_control_plane)
}

cluster "prod" {
  kubernetes = "1.37.3"
  endpoint   = "10.0.0.100:6443"
}

load_balancer "vip" {}

ssh {
  private_key = "~/.ssh/id_ed25519"
  known_hosts = "known_hosts"
}

node "host" {
  for_each    = merge(local.hosts.kube_node, local.hosts.kube_control_plane)
  name        = each.key
  role        = contains(local.control_planes, each.key) ? "control-plane" : "worker"
  address     = try(each.value.ip, each.value.ansible_host)
  ssh_address = lookup(each.value, "ansible_host", null)
  labels      = lookup(each.value, "node_labels", null)

  ssh {
    user = lookup(each.value, "ansible_user", null)
    port = lookup(each.value, "ansible_port", null)
  }
}
