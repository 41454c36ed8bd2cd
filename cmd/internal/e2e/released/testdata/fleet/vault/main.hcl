# With ../app, this stack has what came with format 3: ciphertexts, a backup, and outputs that another stack reads.

berth {
  stack     = "vault"
  namespace = "shop"
}

variable "passphrase" { sensitive = true }

variable "token" { sensitive = true }

variable "edition" { default = "first" }

secret "backup" {
  data = { passphrase = var.passphrase }
}

secret "api" {
  data = { token = var.token }
}

backup "all" {
  schedule = "03:00"
  cluster  = true
  volumes  = ["shop/*"]
  secret   = secret.backup.name

  directory { path = "/tmp/berth-released/backups" }
}

output "edition" { value = var.edition }
