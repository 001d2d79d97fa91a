# Three machines that are control planes and workers at once. The cluster survives the loss of any one of them.

cluster "small" {
  kubernetes = "1.37.3"
  endpoint   = "10.0.0.100:6443"
}

load_balancer "vip" {}

# Pods cannot mount a machine's files, use its network or be privileged. A namespace that needs this opts out:
# kubectl label namespace NAME pod-security.kubernetes.io/enforce=privileged
pod_security {
  enforce = "baseline"
}

ssh {
  user        = "debian"
  private_key = "~/.ssh/id_ed25519"
  known_hosts = "known_hosts"
}

# Without workers, ordinary pods run on the control planes. taints = [] keeps it so when the first worker is added.
node "cp-1" {
  role    = "control-plane"
  address = "10.0.0.11"
  taints  = []
}

node "cp-2" {
  role    = "control-plane"
  address = "10.0.0.12"
  taints  = []
}

node "cp-3" {
  role    = "control-plane"
  address = "10.0.0.13"
  taints  = []
}
