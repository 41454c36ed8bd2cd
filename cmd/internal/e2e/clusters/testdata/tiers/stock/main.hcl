berth { stack = "stock" }

variable "release" { default = 1 }

locals { port = 8080 }

deployment "stock" {
  replicas = 2

  pod {
    labels = { app = "stock", version = var.release }
    grace  = "5s"

    container "main" {
      image   = "shop/web:1"
      pull    = "never"
      command = ["/web", "web"]

      readiness {
        period  = "500ms"
        timeout = "20s"
        http {
          path = "/healthz"
          port = local.port
        }
      }
    }
  }
}

service "stock" {
  name     = "stock-${var.release}"
  selector = deployment.stock.pod.labels

  port "http" {
    port   = 80 + var.release
    target = local.port
  }
}

network_policy "stock" {
  selector = deployment.stock.pod.labels

  ingress {
    from { selector = { app = "api", version = var.release } }
    port { port = local.port }
  }
}

output "url" { value = "http://${service.stock.host}:${80 + var.release}" }
