variable "postgresql_password" {
  type      = string
  sensitive = true
}

module "postgresql" {
  source = "./modules/postgresql"

  major_version = 18
  size          = "10Gi"
  password      = var.postgresql_password
  clients       = { app = "wordcount" } # only pods with these labels can connect
}
