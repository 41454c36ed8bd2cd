# PostgreSQL as users run it: a single server from the shipped module.

berth { stack = "database" }

variable "image" {}
variable "password" { sensitive = true }

module "db" {
  source        = "berth:postgresql"
  name          = "db"
  major_version = 17
  image         = var.image
  password      = var.password
  size          = "512Mi"
}
