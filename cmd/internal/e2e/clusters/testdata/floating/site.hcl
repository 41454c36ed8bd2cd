# A site with a page that the ingress serves itself, pods behind it, and a forwarded port.

berth { stack = "site" }

deployment "web" {
  replicas = 3

  pod {
    labels = { app = "web" }

    container "main" {
      image = "lab.test/whoami:1"
      pull  = "never"

      port "http" { port = 8080 }

      readiness {
        timeout = "20s"
        http { port = "http" }
      }
    }
  }
}

service "web" {
  selector = { app = "web" }

  port "http" { port = 8080 }
}

ingress "site" {
  path "/" { service = service.web.name }

  path "/page" {
    response {
      status = 200
      body   = "page"
    }
  }

  port "tcp" {
    port    = 30080
    service = service.web.name
  }
}
