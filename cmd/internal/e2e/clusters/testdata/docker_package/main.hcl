# A single writer whose probes tolerate no failure.

berth { stack = "writer" }

stateful_set "writer" {
  pod {
    labels = { app = "writer" }
    grace  = "1s"

    container "main" {
      image       = "lab.test/writer:1"
      pull        = "never"
      command     = ["/writer", "/data/log"]
      stop_signal = "SIGUSR1"

      port "http" { port = 8080 }

      mount "data" { path = "/data" }

      readiness {
        period  = "1s"
        timeout = "30s"
        failure = 1
        exec { command = ["/writer", "check"] }
      }

      liveness {
        period  = "1s"
        timeout = "30s"
        failure = 1
        exec { command = ["/writer", "check"] }
      }
    }

    volume "data" { size = "64Mi" }
  }
}

service "site" {
  selector = stateful_set.writer.pod.labels

  port "http" {
    port   = 80
    target = "http"
  }
}

ingress "site" {
  host = "site.test"

  path "/" { service = service.site.name }
}
