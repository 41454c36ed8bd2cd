# A site that survives the loss of any one of its three machines. README.md has the steps.

berth { stack = "site" }

variable "host" {
  default = "site.example"
}

variable "address" {
  description = "A free IPv4 address on the switch of the machines."
  default     = "10.0.0.100"
}

variable "password" {
  default   = "only-for-development"
  sensitive = true
}

variable "size" {
  description = "Size of each volume."
  default     = "10Gi"
}

variable "images" {
  description = "Existing images for the keys database and entrance. By default, the modules build theirs."
  type        = map(string)
  default     = {}
}

module "entrance" {
  source  = "../../cmd/internal/scaffold/modules/floating-address"
  address = var.address
  image   = try(var.images.entrance, null)
}

network "cluster" { entrance = module.entrance.entrance }

module "database" {
  source        = "../../cmd/internal/scaffold/modules/postgresql"
  name          = "pg"
  members       = 3
  major_version = 17
  size          = var.size
  password      = var.password
  clients       = { app = "site" }
  image         = try(var.images.database, null)
}

volume_class "shared" {
  directory {
    path            = "/mnt/shared/volumes"
    shared_by_nodes = true
  }
}

volume "uploads" {
  size   = var.size
  class  = volume_class.shared.name
  shared = true

  backup { live = true }
}

image "app" { context = "app" }

locals {
  env = {
    DATABASE_URL      = module.database.url
    DATABASE_READ_URL = module.database.read_url
  }
}

job "migrate" {
  pod {
    labels = { app = "site" }

    container "migrate" {
      image = image.app.ref
      args  = ["migrate"]
      env   = local.env
    }
  }
}

deployment "web" {
  depends_on = [job.migrate]
  replicas   = 3

  disruption_budget { max_unavailable = 1 }

  pod {
    labels = { app = "site", role = "web" }

    spread { over = "node" }
    volume "uploads" { volume = volume.uploads.name }

    container "web" {
      image = image.app.ref
      env   = local.env

      port "http" { port = 8080 }
      mount "uploads" { path = "/uploads" }

      # Both timeouts outlast the pause of GlusterFS after the loss of a machine.
      readiness {
        timeout = "15s"

        http {
          port = "http"
          path = "/health"
        }
      }

      liveness {
        period  = "30s"
        timeout = "15s"

        http {
          port = "http"
          path = "/health"
        }
      }

      resources {
        cpu    = "100m"
        memory = "64Mi"
      }
    }
  }
}

service "web" {
  selector = deployment.web.pod.labels

  port "http" { port = 8080 }
}

ingress "web" {
  host = var.host

  tls {
    acme {}
  }

  path "/" { service = service.web.name }
}
