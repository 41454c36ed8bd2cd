output "url" {
  description = "Connection URL of the primary for the env of a container, whose workload then starts after the members."
  value       = "postgresql://app:${local.urlencoded}@${service.primary.name}:5432/app?sslmode=disable"
}

output "read_url" {
  description = "Connection URL of the replicas, which may not show the latest commits yet, or else of the single server."
  value       = "postgresql://app:${local.urlencoded}@${local.replicated ? service.replicas.name : service.primary.name}:5432/app?sslmode=disable"
}

output "host" {
  description = "Host name of the primary, whose clients then start after it."
  value       = service.primary.name
}

output "port" { value = 5432 }
output "user" { value = "app" }
output "database" { value = "app" }
output "password" { value = local.password }

output "origin" {
  description = "Value for copy_of in another call of this module."

  value = {
    image      = local.image
    parameters = local.parameters
    password   = local.password
    urlencoded = local.urlencoded
    archive    = local.archive
  }
}
