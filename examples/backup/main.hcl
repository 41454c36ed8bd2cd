# A nightly backup of the whole cluster to an S3-compatible bucket: its state, its keys, and the
# volumes of all namespaces. Keep the passphrase outside the cluster, because recovery needs it.
# Give each volume a backup block, as docs/backups.md shows, so that no pod is stopped for it.
#
#   berth apply --var-file backup.hclvars
#   berth backup run
#   berth backup list -A

berth {
  stack = "backup"
}

variable "endpoint" {
  type    = string
  default = "https://s3.example"
}

variable "bucket" {
  type    = string
  default = "backups"
}

variable "passphrase" { sensitive = true }
variable "access_key_id" { sensitive = true }
variable "secret_access_key" { sensitive = true }

secret "backup" {
  data = {
    passphrase        = var.passphrase
    access_key_id     = var.access_key_id
    secret_access_key = var.secret_access_key
  }
}

backup "nightly" {
  schedule        = "03:00"
  verify_schedule = "0 5 * * 0" # on Sundays
  cluster         = true
  images          = true # those that were built or imported, and that run
  volumes         = ["*/*"]
  secret          = secret.backup.name

  s3 {
    endpoint = var.endpoint
    bucket   = var.bucket
  }

  keep {
    daily   = 14
    monthly = 6
  }
}
