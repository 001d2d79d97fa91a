# Your own configuration takes these addresses from its machines, such as libvirt_domain or proxmox_virtual_environment_vm.
output "control_planes" {
  value = { for i in range(1, 4) : "cp-${i}" => cidrhost("10.0.0.0/24", 10 + i) }
}

output "workers" {
  value = { for i in range(1, 3) : "w-${i}" => cidrhost("10.0.0.0/24", 20 + i) }
}
