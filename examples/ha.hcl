# A highly available cluster: three control planes, two workers, one virtual address.
# It is the cluster that `make up` makes out of the lab's machines (slipway lab up).
#
#   slipway plan  -f examples/ha.hcl     what would change, machine by machine
#   slipway apply -f examples/ha.hcl     make it so; run it again, and nothing changes
#
# Paths are relative to this file.

cluster "ha" {
  kubernetes = "1.37.3"

  # Where clients reach the API, for as long as any control plane lives. No machine may have this
  # address: the control planes hand it to each other.
  endpoint = "10.77.0.100:6443"

  # The cluster's CAs and what else only the operator keeps. Back it up; never commit it.
  state = "../build/lab/ha"
}

# HAProxy and keepalived on the control planes hold the endpoint.
load_balancer "vip" {}

network {
  # Neither range may hold a machine: Kubernetes would take the machine's traffic for its own.
  pods     = "10.244.0.0/16"
  services = "10.96.0.0/16"
}

# Services of type LoadBalancer get these addresses. They are of the machines' network, and nothing else there has them.
address_pool "lab" {
  addresses = ["10.77.0.200-10.77.0.220"]
}

# Pods cannot mount a machine's files, use its network or be privileged. A namespace that needs this opts out:
# kubectl label namespace NAME pod-security.kubernetes.io/enforce=privileged
pod_security {
  enforce = "baseline"
}

# How the machines are reached. The lab makes the key, and collects the machines' host keys;
# on machines of your own, slipway node scan does that.
ssh {
  user        = "root"
  private_key = "../build/lab/id_ed25519"
  known_hosts = "../build/lab/known_hosts"
}

# The lab's machines share one disk, which is slow for etcd while all of them write. On machines of your own, leave this out.
etcd {
  allow_slow_disk = true
}

# The lab's machines share one disk. With the kubelet's own thresholds each of them would start to evict
# pods and delete images as soon as the others had filled it. On machines of your own, leave this out.
kubelet {
  eviction_hard = {
    "memory.available"  = "100Mi"
    "nodefs.available"  = "1%"
    "imagefs.available" = "1%"
  }
  image_gc_high_threshold_percent = 99
  image_gc_low_threshold_percent  = 98
}

# etcd decides by majority: three control planes outlive the loss of one, five the loss of two.
# A new cluster cannot have two or four, since they outlive no more than one or three.
node "cp-1" {
  role    = "control-plane"
  address = "10.77.0.11"

  # Optional: the machine's management controller. With it, pods leave a dead machine by themselves.
  # The lab has one for all machines.
  bmc {
    address       = "10.77.0.1:8623"
    system        = "cp-1"
    user          = "admin"
    password_file = "../build/lab/bmc-password"
    ca            = "../build/lab/bmc.crt"
  }
}

node "cp-2" {
  role    = "control-plane"
  address = "10.77.0.12"

  bmc {
    address       = "10.77.0.1:8623"
    system        = "cp-2"
    user          = "admin"
    password_file = "../build/lab/bmc-password"
    ca            = "../build/lab/bmc.crt"
  }
}

node "cp-3" {
  role    = "control-plane"
  address = "10.77.0.13"

  bmc {
    address       = "10.77.0.1:8623"
    system        = "cp-3"
    user          = "admin"
    password_file = "../build/lab/bmc-password"
    ca            = "../build/lab/bmc.crt"
  }
}

# To add a worker, add a block and apply; the others are not touched. To remove one, delete its block
# and apply: its pods are moved away first, then the machine is cleaned.
node "w-1" {
  role    = "worker"
  address = "10.77.0.21"
  labels  = { zone = "a" }

  bmc {
    address       = "10.77.0.1:8623"
    system        = "w-1"
    user          = "admin"
    password_file = "../build/lab/bmc-password"
    ca            = "../build/lab/bmc.crt"
  }
}

node "w-2" {
  role    = "worker"
  address = "10.77.0.22"
  labels  = { zone = "b" }

  bmc {
    address       = "10.77.0.1:8623"
    system        = "w-2"
    user          = "admin"
    password_file = "../build/lab/bmc-password"
    ca            = "../build/lab/bmc.crt"
    fence         = true # switch it off if it is on but silent
  }
}
