# A Kubernetes cluster. After each change of this file, slipway plan shows what would change on the machines, and
# slipway apply changes it. You can add blocks, such as backup, network and oidc. All settings:
# https://github.com/slipway/slipway/blob/main/docs/spec.md

# Kubernetes can also be ${OTHER_VERSIONS}. Each version needs its own bundle.
cluster "prod" {
  kubernetes = "${DEFAULT_VERSION}"
  endpoint   = "10.0.0.100:6443"
}

# The control planes hold the endpoint's address: one at a time, and another one if that fails. Many clouds do not let
# an address move. There, use "node_local" or "external".
load_balancer "vip" {}

# Pods cannot mount a machine's files, use its network or be privileged. A namespace that needs this opts out:
# kubectl label namespace NAME pod-security.kubernetes.io/enforce=privileged
pod_security {
  enforce = "baseline"
}

# slipway node scan writes the machines' host keys into known_hosts, beside this file.
# If sudo asks for a password, write it into a file with mode 0600, and add sudo_password_file = "PATH".
ssh {
  user        = "debian"
  private_key = "~/.ssh/id_ed25519"
  known_hosts = "known_hosts"
}

# Three control planes survive the loss of one, five the loss of two.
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

# To add a worker, add a block. To remove one, delete its block: its pods move to other nodes first.
node "w-1" {
  role    = "worker"
  address = "10.0.0.21"
}

node "w-2" {
  role    = "worker"
  address = "10.0.0.22"
}
