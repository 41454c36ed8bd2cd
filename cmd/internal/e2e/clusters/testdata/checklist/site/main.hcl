# The site of the checklist drill.

berth {
  stack     = "site"
  namespace = "shop"
  cluster   = var.cluster
}

variable "cluster" {}
variable "fault" { default = "" }
variable "db_image" {}
variable "db_password" { sensitive = true }
variable "api_key" { sensitive = true }
variable "tls_key" { sensitive = true }

variable "acme" {
  type    = bool
  default = false
}

variable "maintenance" {
  type    = bool
  default = false
}

secret "app" {
  data = { api_key = var.api_key }
}

secret "tls" {
  count = var.acme ? 0 : 1

  name = "tls"
  data = { certificate = file("certificate.pem"), key = var.tls_key }
}

module "db" {
  source        = "berth:postgresql"
  name          = "db"
  major_version = 17
  members       = 3
  image         = var.db_image
  password      = var.db_password
  clients       = { app = "web" }
  size          = "1Gi"
  memory_mib    = 256
}

volume "uploads" {
  size   = "256Mi"
  shared = true

  backup { live = true }
}

deployment "web" {
  replicas = var.maintenance ? 0 : 2

  disruption_budget { max_unavailable = 1 }
  update { min_ready_time = "1s" }

  pod {
    labels = { app = "web" }

    spread { over = "node" }
    volume "uploads" { volume = volume.uploads.name }

    container "web" {
      image = "lab.test/guestbook:1"
      pull  = "never"
      env   = { DATABASE_URL = module.db.url, API_KEY = secret.app.data.api_key, FAULT = var.fault }

      port "http" { port = 8080 }
      mount "uploads" { path = "/uploads" }

      readiness {
        period  = "1s"
        timeout = "10s"
        http { port = "http" }
      }

      resources {
        cpu    = "200m"
        memory = "64Mi"
        limits { memory = "128Mi" }
      }
    }
  }
}

service "web" {
  selector = { app = "web" }

  port "http" { port = 8080 }
}

ingress "site" {
  host = "site.test"

  tls {
    secret = var.acme ? null : secret.tls[0].name

    dynamic "acme" {
      for_each = var.acme ? [1] : []
      content { directory = "https://office.test:14000/dir" }
    }
  }

  path "/" {
    service = var.maintenance ? null : service.web.name

    dynamic "response" {
      for_each = var.maintenance ? [1] : []
      content {
        status  = 503
        body    = "Back soon"
        headers = { "Retry-After" = "600" }
      }
    }
  }
}
