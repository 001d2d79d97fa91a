cluster "prod" {
  kubernetes = "1.30.3"
}
node "cp-1" {
  role    = "control-plane"
  address = "10.0.0.11"
}
dns {
  forward "Corp" {
    servers = []
  }
  forward "svc.cluster.local" {
    servers = ["10.0.0.53"]
  }
  forward "local" {
    servers = ["10.0.0.53"]
  }
  forward "10.in-addr.arpa" {
    servers = ["10.0.0.53"]
  }
  forward "corp.example.com" {
    servers = ["ns.example.com", "127.0.0.1", "10.0.0.53:domain", "10.0.0.53", "10.0.0.53"]
  }
  forward "corp.example.com" {
    servers = ["[fd00::53]:5353", "fd00::53", "169.254.169.253"]
  }
  forward "0.10.in-addr.arpa" {
    servers = ["10.0.0.53:5353"]
  }
}
