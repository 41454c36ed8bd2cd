# The site of the checklist drill. The scripts of the database come from workloads/replica.

berth {
  stack     = "site"
  namespace = "shop"
  cluster   = var.cluster
}

variable "cluster" {}
variable "fault" { default = "" }
variable "db_password" { sensitive = true }
variable "api_key" { sensitive = true }
variable "tls_key" { sensitive = true }

variable "acme" {
  type    = bool
  default = false
}

variable "maintenance" {
  type    = bool
  default = false
}

secret "app" {
  data = { db_password = var.db_password, api_key = var.api_key }
}

secret "tls" {
  count = var.acme ? 0 : 1

  name = "tls"
  data = { certificate = file("certificate.pem"), key = var.tls_key }
}

stateful_set "db" {
  replicas   = 2
  replicated = true

  disruption_budget { max_unavailable = 1 }

  pod {
    labels = { app = "db" }

    spread { over = "node" }

    container "postgres" {
      image   = "lab.test/postgres:1"
      pull    = "never"
      command = ["/bin/sh", "-c", file("postgres.sh")]
      env     = { NAME = self.name, PGPASSWORD = secret.app.data.db_password }

      port "sql" { port = 5432 }
      mount "data" { path = "/data" }

      readiness {
        period  = "2s"
        timeout = "10s"
        exec { command = ["/bin/sh", "-c", file("ready.sh")] }
      }

      resources {
        cpu    = "500m"
        memory = "256Mi"
        limits { memory = "512Mi" }
      }
    }

    volume "data" {
      size = "512Mi"

      backup {
        dump = ["/bin/sh", "-c", "exec /usr/lib/postgresql/*/bin/pg_dump -h localhost -U postgres -Fc"]
        load = ["/bin/sh", "-c", "exec /usr/lib/postgresql/*/bin/pg_restore -h localhost -U postgres -d postgres"]
      }
    }
  }
}

network_policy "db" {
  selector = { app = "db" }

  ingress {
    from { selector = { app = "web" } }
    from { selector = { app = "db" } }
  }
}

volume "uploads" {
  size   = "256Mi"
  shared = true

  backup { live = true }
}

deployment "web" {
  replicas = var.maintenance ? 0 : 2

  disruption_budget { max_unavailable = 1 }
  update { min_ready_time = "1s" }

  pod {
    labels = { app = "web" }

    spread { over = "node" }
    volume "uploads" { volume = volume.uploads.name }

    container "web" {
      image = "lab.test/guestbook:1"
      pull  = "never"
      env   = { PGPASSWORD = secret.app.data.db_password, API_KEY = secret.app.data.api_key, FAULT = var.fault }

      port "http" { port = 8080 }
      mount "uploads" { path = "/uploads" }

      readiness {
        period  = "1s"
        timeout = "10s"
        http { port = "http" }
      }

      resources {
        cpu    = "200m"
        memory = "64Mi"
        limits { memory = "128Mi" }
      }
    }
  }
}

service "web" {
  selector = { app = "web" }

  port "http" { port = 8080 }
}

ingress "site" {
  host = "site.test"

  tls {
    secret = var.acme ? null : secret.tls[0].name

    dynamic "acme" {
      for_each = var.acme ? [1] : []
      content { directory = "https://office.test:14000/dir" }
    }
  }

  path "/" {
    service = var.maintenance ? null : service.web.name

    dynamic "response" {
      for_each = var.maintenance ? [1] : []
      content {
        status  = 503
        body    = "Back soon"
        headers = { "Retry-After" = "600" }
      }
    }
  }
}
