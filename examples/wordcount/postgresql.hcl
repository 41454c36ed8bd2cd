variable "postgresql_password" {
  type      = string
  sensitive = true
}

module "postgresql" {
  source = "berth:postgresql"

  major_version = 18
  size          = local.production ? "10Gi" : "1Gi"
  password      = var.postgresql_password
  clients       = { app = "wordcount" } # only pods with these labels can connect
  memory_mib    = local.production ? 512 : 128
  reserve       = !local.preview
}
