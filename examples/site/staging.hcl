# slipway apply -f site.hcl -f staging.hcl

cluster "staging" {
  kubernetes = "1.37.3"
  endpoint   = "10.30.0.100:6443"
}

locals {
  inventory = "staging.csv"
  backups   = false
}
