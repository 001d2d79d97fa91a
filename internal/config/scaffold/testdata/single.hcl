# A Kubernetes cluster. After each change of this file, slipway plan shows what would change on the machines, and
# slipway apply changes it. You can add blocks, such as backup, network and oidc. All settings:
# https://github.com/slipway/slipway/blob/main/docs/spec.md

# Kubernetes can also be ${OTHER_VERSIONS}. Each version needs its own bundle.
cluster "one" {
  kubernetes = "${DEFAULT_VERSION}"
}

# Pods cannot mount a machine's files, use its network or be privileged. A namespace that needs this opts out:
# kubectl label namespace NAME pod-security.kubernetes.io/enforce=privileged
pod_security {
  enforce = "baseline"
}

# slipway node scan writes the machines' host keys into known_hosts, beside this file.
# The ssh-agent has the key. To use a file, add private_key = "PATH".
ssh {
  user        = "root"
  known_hosts = "known_hosts"
}

# The cluster does not survive the loss of its only control plane. You can add two more later.
# Without workers, ordinary pods run on the control planes. To keep that when you add workers, set taints = [].
node "cp-1" {
  role    = "control-plane"
  address = "10.0.0.11"
}

# To add a worker, add a block. To remove one, delete its block: its pods move to other nodes first.
#
# node "w-1" {
#   role    = "worker"
#   address = "10.0.0.21"
# }
