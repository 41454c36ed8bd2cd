# A stateless site with three pods. With singles, it also has two services with one pod each, of which one has a lease.

berth { stack = "site" }

variable "release" { default = "1" }

variable "singles" {
  type    = bool
  default = false
}

locals {
  replicas = { for name, count in { web = 3, single = 1, leased = 1 } : name => count if count > 1 || var.singles }
}

deployment "app" {
  for_each = local.replicas

  name     = each.key
  replicas = each.value

  # A later release takes long enough for a fault to begin in its middle.
  update { min_ready_time = var.release == "1" ? "1s" : "5s" }

  pod {
    labels            = { app = each.key }
    grace             = "5s"
    stop_when_cut_off = each.key == "leased" ? "15s" : null

    spread { over = "node" }

    container "main" {
      image   = "lab.test/whoami:1"
      pull    = "never"
      command = ["/whoami"]
      env     = { RELEASE = var.release, NODE = self.node, POD = self.name }

      port "http" { port = 8080 }

      readiness {
        period  = "1s"
        timeout = "20s"
        http { port = "http" }
      }
    }
  }
}

service "app" {
  for_each = local.replicas

  name     = each.key
  selector = { app = each.key }

  port "http" {
    port   = 80
    target = "http"
  }
}

service "pods" {
  for_each = local.replicas

  name     = "${each.key}-pods"
  type     = "headless"
  selector = { app = each.key }

  port "http" { port = 8080 }
}

ingress "site" {
  host = "site.test"

  path "/" { service = service.app["web"].name }
}
