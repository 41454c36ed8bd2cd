# One PostgreSQL server with the database "app", which the role "app" owns.
# `berth init` copies this module into your repository. You can edit it, and upgrading Berth does not change it.
# Test your edits with `berth -C modules/postgresql/tests test`.

variable "name" {
  description = "Name of the objects, and host name of the server."
  type        = string
  default     = "postgresql"
}

variable "major_version" {
  description = "Major version of PostgreSQL. Another one needs a dump and a restore."
  type        = number
}

variable "image" {
  description = "Image of that version. Default: the official one."
  type        = string
  default     = null
}

variable "password" {
  description = "Password of the role, without spaces. A change restarts the server and its clients."
  type        = string
  sensitive   = true
}

variable "clients" {
  description = "Labels of the pods that may connect. Default: all pods of the namespace."
  type        = map(string)
  default     = {}
}

variable "size" {
  description = "Size of the volume."
  type        = string
  default     = "10Gi"
}

variable "memory_mib" {
  description = "Memory request in MiB. The limit is twice as much."
  type        = number
  default     = 512
}

variable "reserve" {
  description = "Whether the node reserves memory and CPU. Without that, the pod is among the first to be evicted."
  type        = bool
  default     = true
}

locals {
  # The tag names the Debian release, because another C library can sort text differently, which corrupts indexes.
  image  = coalesce(var.image, "postgres:${var.major_version}-trixie")
  labels = { database = var.name }

  # Each major version has its own volume, so a plan refuses a new version before it stops the server.
  volume = "v${var.major_version}"

  # This script replaces the image's entry point, which sets the password only at the first start.
  start = <<-EOT
    set -eu
    program=$(postgres --version | cut -d ' ' -f 3 | sed 's/[^0-9].*//')
    if [ ! -d "$PGDATA" ]; then
      # The directory gets its name last, so an interrupted start begins again.
      rm -rf "$PGDATA.new"
      initdb -D "$PGDATA.new" -U postgres -E UTF8 --data-checksums --auth-local trust --auth-host scram-sha-256
      echo 'host all all all scram-sha-256' >>"$PGDATA.new/pg_hba.conf"
      printf '%s\n' 'CREATE ROLE app LOGIN CREATEDB' 'CREATE DATABASE app OWNER app' |
        postgres --single -D "$PGDATA.new" -c exit_on_error=on postgres >/dev/null
      initdb -D "$PGDATA.new" --sync-only
      mv "$PGDATA.new" "$PGDATA"
      sync "$PGDATA/.."
    fi
    data=$(cat "$PGDATA/PG_VERSION")
    if [ "$data" != "$program" ]; then
      echo "PostgreSQL $program cannot open the data of version $data, which is unchanged. Upgrade with a dump and a restore." >&2
      exit 1
    fi

    # Set the password before clients can connect, and keep it out of the log.
    pg_ctl start -t 86400 -o "-h '' -k $PGHOST -c log_statement=none -c log_min_duration_statement=-1 -c log_min_error_statement=panic"
    psql -Xq -v ON_ERROR_STOP=1 -U postgres -d postgres <<'SQL'
    \set password `printf %s "$PGPASSWORD"`
    ALTER ROLE app PASSWORD :'password';
    SQL
    pg_ctl stop -t 86400

    # The shell remains process 1. PostgreSQL would take the orphan of a canceled dump for a crash, and disconnect all clients.
    postgres -h '*' -k "$PGHOST" &
    trap 'kill -INT $!; wait $!; exit' INT TERM
    wait $!
  EOT

  # The dump creates all roles and databases, so those of the new server must go. Only the superuser cannot be dropped.
  load = <<-EOT
    set -eu
    export PGUSER=postgres PGDATABASE=postgres LC_ALL=C
    dropdb app
    dropuser app
    sed '1,/^CREATE ROLE postgres;$/{/^CREATE ROLE postgres;$/d;}' | psql -Xq -v ON_ERROR_STOP=1 >/dev/null
    vacuumdb --all --analyze-only
  EOT
}

secret "password" {
  name = var.name
  data = { password = var.password, urlencoded = urlencode(var.password) }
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
}

stateful_set "server" {
  name       = var.name
  depends_on = [network_policy.clients]

  pod {
    labels = local.labels
    grace  = "2m"

    container "postgres" {
      image   = local.image
      user    = "postgres"
      command = ["sh", "-c", local.start]
      env = {
        PGDATA     = "/var/lib/postgresql/pgdata" # the image's default depends on its version
        PGHOST     = "/tmp"
        PGUSER     = "app"
        PGPASSWORD = secret.password.data.password
      }

      port "sql" { port = 5432 }
      mount "shm" { path = "/dev/shm" }

      dynamic "mount" {
        for_each = [local.volume]
        labels   = [mount.value]
        content { path = "/var/lib/postgresql" }
      }

      readiness {
        period  = "2s"
        timeout = "10s"
        exec { command = ["pg_isready", "-h", "127.0.0.1", "-t", "0"] }
      }

      # Exit code 1 means that the server is recovering, which must not be interrupted.
      liveness {
        period  = "30s"
        timeout = "20s"
        failure = 10
        exec { command = ["sh", "-c", "pg_isready -t 15 || [ $? = 1 ]"] }
      }

      resources {
        cpu    = var.reserve ? "250m" : "1m"
        memory = var.reserve ? "${var.memory_mib}Mi" : "1Mi"
        limits { memory = "${2 * var.memory_mib}Mi" }
      }
    }

    volume "shm" {
      empty_dir { memory = true }
    }

    dynamic "volume" {
      for_each = [local.volume]
      labels   = [volume.value]

      content {
        size = var.size

        backup {
          dump = ["pg_dumpall", "-U", "postgres"]
          load = ["sh", "-c", local.load]
        }
      }
    }
  }
}

output "url" {
  description = "Connection URL for the env of a container, whose workload then starts after the server."
  value       = "postgresql://app:${secret.password.data.urlencoded}@${stateful_set.server.name}:5432/app?sslmode=disable"
}

output "host" {
  description = "Host name of the server, whose clients then start after it."
  value       = stateful_set.server.name
}

output "port" { value = 5432 }
output "user" { value = "app" }
output "database" { value = "app" }
output "password" { value = secret.password.data.password }
