# A site with three stateless pods. One more pod serves /items from a volume on a loop device.

berth { stack = "site" }

deployment "web" {
  replicas = 3

  pod {
    labels = { app = "web" }
    grace  = "1s"

    container "main" {
      image   = "lab.test/ledger:1"
      pull    = "never"
      command = ["/ledger"]

      port "http" { port = 8080 }

      readiness {
        period  = "500ms"
        timeout = "20s"
        tcp { port = 8080 }
      }
    }
  }
}

volume_class "exact" {
  enforce = true

  directory { path = "/var/local" }
}

stateful_set "ledger" {
  pod {
    labels = { app = "ledger" }
    grace  = "1s"

    container "main" {
      image   = "lab.test/ledger:1"
      pull    = "never"
      command = ["/ledger"]

      port "http" { port = 8080 }

      mount "data" { path = "/data" }

      readiness {
        period  = "500ms"
        timeout = "20s"
        tcp { port = 8080 }
      }
    }

    volume "data" {
      size  = "32Mi"
      class = volume_class.exact.name
    }
  }
}

service "web" {
  selector = deployment.web.pod.labels

  port "http" {
    port   = 80
    target = "http"
  }
}

service "items" {
  selector = stateful_set.ledger.pod.labels

  port "http" {
    port   = 80
    target = "http"
  }
}

ingress "site" {
  host = "site.test"

  path "/" { service = service.web.name }

  path "/items" { service = service.items.name }
}
