# The application of examples/failover at http://NAME.example.

variable "name" { type = string }
variable "image" { type = string }
variable "env" { type = map(string) }
variable "volume" { type = string }
variable "replicas" { default = 3 }
variable "memory" { default = "64Mi" }

job "migrate" {
  name = "migrate-${var.name}"

  pod {
    labels = { app = "site" }

    container "migrate" {
      image = var.image
      args  = ["migrate"]
      env   = var.env
    }
  }
}

deployment "web" {
  name       = var.name
  depends_on = [job.migrate]
  replicas   = var.replicas

  pod {
    labels = { app = "site", role = var.name }

    volume "uploads" { volume = var.volume }

    container "web" {
      image = var.image
      env   = var.env

      port "http" { port = 8080 }
      mount "uploads" { path = "/uploads" }
      resources { memory = var.memory }
    }
  }
}

service "web" {
  name     = var.name
  selector = deployment.web.pod.labels

  port "http" { port = 8080 }
}

ingress "web" {
  name = var.name
  host = "${var.name}.example"

  path "/" { service = service.web.name }
}
