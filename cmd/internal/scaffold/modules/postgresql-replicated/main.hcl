# PostgreSQL on three nodes, with the database "app", which the role "app" owns. Each member runs PostgreSQL, Patroni
# and etcd; files/start.sh is where it begins. Patroni chooses the primary, and a service follows it.
# `berth init` copies this module into your repository. You can edit it, and upgrading Berth does not change it.
# Test your edits with `berth -C modules/postgresql-replicated/tests test`.

variable "name" {
  description = "Name of the objects. Another one needs a dump and a restore."
  type        = string
  default     = "pg"
}

variable "major_version" {
  description = "Major version of PostgreSQL. Another one needs a dump and a restore."
  type        = number
}

variable "image" {
  description = "Image of that version with Patroni 4 and etcd. Default: a build of image/Dockerfile."
  type        = string
  default     = null
}

variable "password" {
  description = "Password of the role, without spaces. A change restarts the members and their clients."
  type        = string
  sensitive   = true
}

variable "clients" {
  description = "Labels of the pods that may connect. Default: all pods of the namespace."
  type        = map(string)
  default     = {}
}

variable "size" {
  description = "Size of each member's volume."
  type        = string
  default     = "10Gi"
}

variable "memory_mib" {
  description = "Memory request of each PostgreSQL server in MiB. The limit is twice as much."
  type        = number
  default     = 512
}

variable "reserve" {
  description = "Whether the node reserves memory and CPU. Without that, the pod is among the first to be evicted."
  type        = bool
  default     = true
}

locals {
  labels  = { database = var.name }
  members = [for i in range(3) : "${var.name}-${i}.${var.name}.${berth.namespace}.svc.cluster.local"]
  login   = "app:${secret.password.data.urlencoded}"

  # Patroni and etcd need memory, too.
  memory_mib = var.memory_mib + 128

  # Each major version has its own volumes, so a plan refuses a new version before it stops a member.
  volume = "v${var.major_version}"
}

# Berth builds this image only if the members use it.
image "patroni" {
  context = "${path.module}/image"
  args    = { MAJOR_VERSION = var.major_version }
}

secret "password" {
  name = var.name
  data = { password = var.password, urlencoded = urlencode(var.password) }
}

config_map "files" {
  name = var.name

  # Git on Windows may have changed the line endings, which the shell does not accept.
  data = { for f in fileset("${path.module}/files", "*") : f => replace(file("${path.module}/files/${f}"), "\r\n", "\n") }
}

network_policy "clients" {
  name     = var.name
  selector = local.labels

  ingress {
    from {
      namespaces = [berth.namespace]
      selector   = var.clients
    }

    port { port = 5432 }
  }

  # Only the members reach etcd and Patroni.
  ingress {
    from { selector = local.labels }
  }
}

# With the label of the single-server module, a change of the source would rename its set instead of being refused.
stateful_set "members" {
  name       = var.name
  replicas   = length(local.members)
  replicated = true
  start      = "together"
  depends_on = [network_policy.clients]

  disruption_budget { max_unavailable = 1 }

  pod {
    labels            = local.labels
    grace             = "2m"
    max_restart_delay = "10s"

    avoid { labels = local.labels }

    container "postgres" {
      image   = coalesce(var.image, image.patroni.ref)
      user    = "postgres"
      command = ["sh", "/module/start.sh"]
      env = {
        MEMBERS                = join(",", local.members)
        MEMBER_INDEX           = self.index
        PATRONICTL_CONFIG_FILE = "/tmp/patroni.yml"
        PGDATA                 = "/var/lib/postgresql/pgdata"
        PGHOST                 = "/tmp"
        PGUSER                 = "app"
        PGPASSWORD             = secret.password.data.password
      }

      port "sql" { port = 5432 }
      mount "files" { path = "/module" }
      mount "shm" { path = "/dev/shm" }

      dynamic "mount" {
        for_each = [local.volume]
        labels   = [mount.value]
        content { path = "/var/lib/postgresql" }
      }

      # The takeover consists of the ttl in files/settings.yml, an election and the promotion.
      primary {
        takeover = "25s"

        http {
          port = 8008
          path = "/primary"
        }
      }

      # A replica is ready when it streams, has caught up, and can take over.
      readiness {
        period  = "2s"
        timeout = "5s"
        failure = 4

        http { port = 8010 } # files/readiness.py
      }

      resources {
        cpu    = var.reserve ? "250m" : "1m"
        memory = var.reserve ? "${local.memory_mib}Mi" : "1Mi"
        limits { memory = "${2 * local.memory_mib}Mi" }
      }
    }

    volume "files" { config_map = config_map.files.name }

    volume "shm" {
      empty_dir { memory = true }
    }

    # etcd shares the volume, so it is lost, moved and restored together with the data that it describes.
    dynamic "volume" {
      for_each = [local.volume]
      labels   = [volume.value]

      content {
        size = var.size

        backup {
          dump = ["pg_dumpall", "-U", "postgres"]
          load = ["sh", "/module/load.sh"]
        }
      }
    }
  }
}

service "primary" {
  name     = "${var.name}-primary"
  selector = stateful_set.members.pod.labels
  role     = "primary"

  port "sql" { port = 5432 }
}

service "replicas" {
  name     = "${var.name}-replicas"
  selector = stateful_set.members.pod.labels
  role     = "replica"

  port "sql" { port = 5432 }
}

output "url" {
  description = "Connection URL of the primary for the env of a container, whose workload then starts after the members."
  value       = "postgresql://${local.login}@${service.primary.name}:5432/app?sslmode=disable"
}

output "read_url" {
  description = "Connection URL of the replicas, which may not show the latest commits yet."
  value       = "postgresql://${local.login}@${service.replicas.name}:5432/app?sslmode=disable"
}

output "host" {
  description = "Host name of the server, whose clients then start after it."
  value       = service.primary.name
}

output "port" { value = 5432 }
output "user" { value = "app" }
output "database" { value = "app" }
output "password" { value = secret.password.data.password }
