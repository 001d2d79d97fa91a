# The user's own balancer under a DNS name, and every choice of the network made otherwise.
cluster "prod" {
  kubernetes = "1.30.3"
  endpoint   = "k8s.example.com:8443"
}

load_balancer "external" {}

network {
  pods       = "172.20.0.0/16"
  services   = "172.30.0.0/20"
  proxy      = "iptables"
  backend    = "host-gw"
  mtu        = 1400
  dns        = "example.internal"
  node_ports = "20000-21000"
}

dns {
  forward "corp.example.com" {
    servers = ["10.0.0.53", "10.0.0.54:5353"]
  }
}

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

node "w-1" {
  role    = "worker"
  address = "10.0.0.21"
  labels  = { gpu = "yes" }
}

backup {
  schedule   = "*-*-* 02:00:00"
  recipients = ["age1t7rxyev2z3rw82stdlrrepyc39nvn86l5078zqkf5uasdy86jp6svpy7pa"]
  verify     = "Sun 04:00"
  s3 {
    endpoint = "s3.example.com"
    bucket   = "archives"
    prefix   = "prod"
  }
}

pod_security {
  enforce           = "baseline"
  warn              = "restricted"
  exempt_namespaces = ["storage"]
}

audit {
  policy = <<-EOT
    apiVersion: audit.k8s.io/v1
    kind: Policy
    rules:
    - level: Metadata
  EOT
  webhook {
    url = "https://logs.example.com:8443/audit"
    ca  = <<-EOT
      -----BEGIN CERTIFICATE-----
      MIIBcjCCARegAwIBAgIUU0qq186T/+TlRFBQfVoga4TBLbkwCgYIKoZIzj0EAwIw
      DTELMAkGA1UEAwwCaWQwIBcNMjYxMjE3MDkxOTE1WhgPMjEyNjExMjMwOTE5MTVa
      MA0xCzAJBgNVBAMMAmlkMFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEzxSpTjAU
      H18KoW/BhZZAtV8jt1wVU3Aaf3iubF9p4prs9o+HK0yBFSA6+OY5ErnvRLKAVb7t
      EBKRrG9WOgEpiKNTMFEwHQYDVR0OBBYEFO6OTW+Sn2CwOGftLv1/mMATaLKzMB8G
      A1UdIwQYMBaAFO6OTW+Sn2CwOGftLv1/mMATaLKzMA8GA1UdEwEB/wQFMAMBAf8w
      CgYIKoZIzj0EAwIDSQAwRgIhANOolSIe2T3u8T1FOlqSFR7Q93HoHkqjYa4iEG2C
      w9GjAiEAka8YBPLam9/uvefLHuPIRHzwHLvZYOCPucLVlTOORpw=
      -----END CERTIFICATE-----
    EOT
  }
}

kubelet {
  pod_pids_limit = 1000
}

registry "docker.io" {
  mirrors = ["https://registry.example.com:5000/v2/hub", "http://10.0.0.9:5000"]
}

registry "registry.example.com:5000" {
  user          = "robot"
  password_file = "registry-password"
  ca            = <<-EOT
      -----BEGIN CERTIFICATE-----
      MIIBcjCCARegAwIBAgIUU0qq186T/+TlRFBQfVoga4TBLbkwCgYIKoZIzj0EAwIw
      DTELMAkGA1UEAwwCaWQwIBcNMjYxMjE3MDkxOTE1WhgPMjEyNjExMjMwOTE5MTVa
      MA0xCzAJBgNVBAMMAmlkMFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEzxSpTjAU
      H18KoW/BhZZAtV8jt1wVU3Aaf3iubF9p4prs9o+HK0yBFSA6+OY5ErnvRLKAVb7t
      EBKRrG9WOgEpiKNTMFEwHQYDVR0OBBYEFO6OTW+Sn2CwOGftLv1/mMATaLKzMB8G
      A1UdIwQYMBaAFO6OTW+Sn2CwOGftLv1/mMATaLKzMA8GA1UdEwEB/wQFMAMBAf8w
      CgYIKoZIzj0EAwIDSQAwRgIhANOolSIe2T3u8T1FOlqSFR7Q93HoHkqjYa4iEG2C
      w9GjAiEAka8YBPLam9/uvefLHuPIRHzwHLvZYOCPucLVlTOORpw=
      -----END CERTIFICATE-----
  EOT
}

metrics {}

proxy {
  https_proxy = "http://proxy.example.com:3128"
  no_proxy    = ["registry.example.com"]
}

runtime "nvidia" {
  program = "/usr/bin/nvidia-container-runtime"
  nodes   = { gpu = "yes" }
}

runtime "gvisor" {
  shim   = "io.containerd.runsc.v1"
  config = "/etc/containerd/runsc.toml"
}
