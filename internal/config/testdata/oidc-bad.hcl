cluster "prod" {
  kubernetes = "1.30.3"
}
node "cp-1" {
  role    = "control-plane"
  address = "10.0.0.11"
}
oidc "Corp" {
  issuer     = "http://id.example.com"
  client_ids = []
}
oidc "corp" {
  issuer         = "https://user:hunter2@id.example.com"
  client_ids     = ["a", "a", ""]
  username_claim = ""
  groups_prefix  = "x"
}
oidc "corp" {
  issuer          = "https://id.example.com/.well-known/openid-configuration"
  client_ids      = ["a"]
  ca              = "keys/id"
  required_claims = { "" = "x" }
}
oidc "own" {
  issuer          = "https://kubernetes.default.svc.cluster.local"
  client_ids      = ["a"]
  ca              = "keys/garbage"
  username_prefix = "system:"
  groups_claim    = "groups"
  groups_prefix   = "kubeadm:"
}
oidc "system" {
  issuer     = "https://id.example.com"
  client_ids = ["a"]
  ca         = "keys/none"
}
oidc "again" {
  issuer     = "https://id.example.com"
  client_ids = ["a"]
  ca         = file("keys/id.pub")
}
oidc {
  issuer     = "id.example.com"
  client_id  = "a"
}
