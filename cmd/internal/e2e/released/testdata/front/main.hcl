# A site with the fields that came with format 6. cluster.sh commits it, so its revisions have a protected source.

berth {
  protect_releases = true

  stack     = "front"
  namespace = "shop"
}

variable "release" { default = "1" }

deployment "front" {
  update {
    step "try" {
      scale = 1

      check "errors" {
        success_condition = "< 5%"

        signal {
          metric        = "error_rate"
          allow_idle    = true
          idle_interval = "2s"
        }
      }
    }
  }

  pod {
    labels      = { app = "front" }
    annotations = { release = var.release }
    grace       = "1s"

    container "front" {
      image   = "shop/web:1"
      command = ["/web", "stock"]
      pull    = "never"

      port "http" { port = 8080 }

      readiness {
        http {
          port       = "http"
          front_page = true
        }
      }
    }
  }
}

service "front" {
  selector = deployment.front.pod.labels

  port "http" { port = 8080 }
}

ingress "front" {
  host       = "front.test"
  error_page = "<p>We will be back soon.</p>"

  path "/" {
    service     = service.front.name
    buffer      = true
    keep_assets = true
  }

  path "/orders" {
    service   = service.front.name
    long_poll = true
  }
}

secret "zone" {
  data = { token = base64encode("the key of the zone") }
}

# Nothing listens on the ports of the CA and the name server.
ingress "previews" {
  host       = "*.previews.test"
  share_with = ["shop-pr-*"]

  tls {
    acme {
      directory = "https://127.0.0.1:1/dir"

      dns {
        provider  = "rfc2136"
        secret    = secret.zone.name
        server    = "127.0.0.1:1"
        key_name  = "berth"
        algorithm = "hmac-sha512"
      }
    }
  }

  path "/" {
    redirect { to = "/elsewhere" }
  }
}

secret "origin" {
  data = { certificate = file("origin.crt"), key = file("origin.key") }
}

ingress "origin" {
  tls {
    secret   = secret.origin.name
    redirect = false
  }

  path "/origin" { service = service.front.name }
}

grant "previews" {
  to             = ["kim"]
  may            = "write"
  namespaces     = ["shop-pr-*"]
  max_namespaces = 3
}

notification "front" {
  secret = "chat"
  format = "teams"
  except = ["shop*"]
}

# No pod mounts this volume, so its commands never run.
volume "ledger" {
  size = "16Mi"

  backup {
    dump        = ["/web", "check", "/web"]
    load        = ["/web", "check", "/web"]
    replay      = ["/web", "check", "/web"]
    archive_lag = "1m"
  }
}
