berth { stack = "api" }

variable "release" { default = 1 }

data "stack" "stock" {}

locals { port = 8000 + var.release }

deployment "api" {
  replicas = 2

  pod {
    labels = { app = "api", version = var.release }
    grace  = "5s"

    container "main" {
      image   = "shop/web:1"
      pull    = "never"
      command = ["/web", "proxy", ":${local.port}", data.stack.stock.outputs.url]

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

service "api" {
  name     = "api-${var.release}"
  selector = deployment.api.pod.labels

  port "http" {
    port   = 80 + var.release
    target = local.port
  }
}

network_policy "api" {
  selector = deployment.api.pod.labels

  ingress {
    from { selector = { app = "front", version = var.release } }
    port { port = local.port }
  }
}

output "url" { value = "http://${service.api.host}:${80 + var.release}" }
