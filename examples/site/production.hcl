# slipway apply -f site.hcl -f production.hcl

cluster "prod" {
  kubernetes = "1.37.3"
  endpoint   = "10.20.0.100:6443"
}

locals {
  inventory = "production.csv"
  backups   = true
}
