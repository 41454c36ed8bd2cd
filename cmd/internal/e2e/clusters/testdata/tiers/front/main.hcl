berth { stack = "front" }

variable "release" { default = 1 }
variable "broken" { default = false }

data "stack" "api" {}

locals { port = 8000 + var.release }

deployment "front" {
  replicas = 2

  pod {
    labels = { app = "front", version = var.release }
    grace  = "5s"

    container "main" {
      image   = "shop/web:1"
      pull    = "never"
      command = ["/web", "proxy", ":${local.port}", data.stack.api.outputs.url]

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

service "front" {
  selector = deployment.front.pod.labels

  port "http" {
    port   = 80
    target = local.port
  }
}

ingress "front" {
  host = "shop.test"

  path "/" { service = service.front.name }
}

# It fails after everything else has changed.
job "smoke" {
  depends_on = [service.front]

  pod {
    container "main" {
      image   = "shop/web:1"
      pull    = "never"
      command = ["/web", "check", var.broken ? "/missing" : "/web"]
    }
  }
}
