# The type "postgres", the operator that looks after its instances, and the first of them. Others
# are written likewise in any stack: resource "postgres" "orders" { password = var.password }

berth { namespace = "databases" }

variable "image" { default = "postgres:17" } # or what examples/database/image makes of Debian's packages

variable "password" {
  type      = string
  default   = "twelve knots"
  sensitive = true
}

namespace "databases" {}

resource_type "postgres" {
  source     = "./postgres"
  controller = "deployment/databases/operator"
  controls   = ["primary", "synced", "fenced", "silent", "created", "history", "ready"]
}

deployment "operator" {
  replicas = 2 # each instance is with one of them at a time

  pod {
    identity = true # by which the masters know it as the controller

    container "operator" {
      image = "examples/operator:1" # of this directory: see README.md
      pull  = "never"
    }
  }
}

resource "postgres" "db" {
  size     = "2Gi"
  image    = var.image
  password = var.password
}

output "host" { value = resource.postgres.db.host }
