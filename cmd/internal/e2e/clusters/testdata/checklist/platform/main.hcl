# What the administrators of the checklist drill declare.

berth {
  stack     = "platform"
  namespace = "ops"
  cluster   = var.cluster
}

variable "cluster" {}
variable "balancer" {}
variable "pager" {}
variable "schedule" { default = null }
variable "store_key" { sensitive = true }

network "cluster" {
  mode           = "wireguard"
  access         = "closed"
  proxy_protocol = [var.balancer]
}

namespace "ops" {}
namespace "shop" {}

volume_class "default" {
  enforce = true
  directory { path = "/var/volumes" }
}

grant "shop" {
  to         = ["kim"]
  may        = "write"
  namespaces = ["shop"]
  host       = true # for an ACME directory other than Let's Encrypt's
}

grant "prometheus" {
  to         = ["prometheus"]
  may        = "read"
  namespaces = ["*"]
}

secret "backup" {
  data = { passphrase = var.store_key, access_key_id = "test-access-key", secret_access_key = var.store_key }
}

backup "all" {
  schedule        = var.schedule
  verify_schedule = "0 5 * * 0"
  cluster         = true
  volumes         = ["*/*"]
  secret          = secret.backup.name

  s3 {
    endpoint = "http://store.test:9000"
    bucket   = "backups"
  }
}

secret "pager" {
  data = { url = "${var.pager}/messages", heartbeat_url = "${var.pager}/heartbeat" }
}

notification "production" {
  secret = secret.pager.name
  format = "json"
}
