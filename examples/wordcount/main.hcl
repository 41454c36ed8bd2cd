berth {
  # Refuse a plan that lacks the running commit or undoes a rollback, unless it has --reason.
  protect_releases = true

  stack     = "wordcount"
  namespace = "wordcount"
}

namespace "main" { name = berth.namespace }

# `berth apply` builds this image when the source has changed.
image "app" {
  context = "."
}

locals {
  env = {
    PORT         = "8000"
    DATABASE_URL = module.postgresql.url
  }
}

volume "uploads" {
  size   = "10Gi"
  shared = true
  backup { live = true }
}

job "migrate" {
  pod {
    labels = { app = "wordcount" }

    container "migrate" {
      image   = image.app.ref
      command = ["python3", "migrate.py"]
      env     = local.env
    }
  }
}

deployment "worker" {
  depends_on = [job.migrate]

  pod {
    labels = { app = "wordcount", role = "worker" }
    volume "uploads" { volume = volume.uploads.name }

    container "worker" {
      image   = image.app.ref
      command = ["python3", "worker.py"]
      env     = local.env
      mount "uploads" { path = "/uploads" }
    }
  }
}

deployment "web" {
  depends_on = [job.migrate]

  replicas = 2

  disruption_budget { max_unavailable = 1 }

  # One new pod serves visitors for 20 seconds. If too many get a server error, the release is reverted.
  # During an outage, `berth apply --skip-steps` deploys without this check.
  update {
    step "try" {
      scale = 1

      check "errors" {
        count             = 2
        success_condition = "< 5%"

        signal {
          metric     = "error_rate"
          allow_idle = true
        }
      }
    }
  }

  pod {
    labels = { app = "wordcount", role = "web" }

    spread { over = "node" }
    volume "uploads" { volume = volume.uploads.name }

    container "web" {
      image = image.app.ref
      env   = local.env

      port "http" { port = 8000 }
      mount "uploads" { path = "/uploads" }

      # A release that breaks this page gets no traffic, and is reverted. To release an intended 401 or 404, add `allow_4xx = true`.
      readiness {
        timeout = "5s"

        http {
          port       = "http"
          path       = "/" # or your page for health checks
          front_page = true
          headers    = { Host = "wordcount.example", X-Forwarded-Proto = "https" }
        }
      }

      resources {
        cpu    = "100m"
        memory = "256Mi"
        limits { memory = "1Gi" }
      }
    }
  }
}

service "web" {
  selector = deployment.web.pod.labels

  port "http" { port = 8000 }
}

ingress "web" {
  host = "wordcount.example"

  tls {
    acme {} # a certificate from Let's Encrypt
  }

  path "/" {
    service     = service.web.name
    buffer      = true # slow uploads occupy no worker
    keep_assets = true # open pages find their scripts after a release

    sticky {} # a cookie keeps each visitor on one pod
  }
}
