cluster "prod" {
  kubernetes = "1.30.3"
}
node "cp-1" {
  role    = "control-plane"
  address = "10.0.0.11"
}
registry "https://registry.example.com" {}
registry "index.docker.io" {}
registry "registry.example.com:http" {
  ca = "keys/id"
}
registry "registry.example.com" {
  mirrors       = ["registry.example.com", "https://u:hunter2@registry.example.com", "https://registry.example.com/hub", "http://10.0.0.5:5000"]
  user          = "robot"
  password_file = "keys/s3"
}
registry "registry.example.com" {
  mirrors       = ["https://10.0.0.5:5000", "https://10.0.0.5:5000/", "https://10.0.0.5:70000"]
  user          = "robot:hunter2"
  password_file = "keys/empty"
}
registry "10.0.0.5:5000" {
  user = "robot"
}
registry "10.0.0.6:5000" {
  password_file = "keys/id"
}
