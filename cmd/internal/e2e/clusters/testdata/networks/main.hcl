berth { stack = "web" }

daemon_set "web" {
  pod {
    labels = { app = "web" }
    grace  = "1s"

    container "main" {
      image   = "shop/web:1"
      pull    = "never"
      command = ["/web", "web"]

      port "http" {
        port      = 8080
        host_port = 8000
      }

      readiness {
        period  = "500ms"
        timeout = "20s"
        tcp { port = 8080 }
      }
    }
  }
}

service "web" {
  type     = "node_port"
  address  = "10.79.0.80"
  selector = daemon_set.web.pod.labels

  port "http" {
    port      = 80
    target    = 8080
    node_port = 30080
  }
}

ingress "web" {
  path "/" { service = service.web.name }
}
