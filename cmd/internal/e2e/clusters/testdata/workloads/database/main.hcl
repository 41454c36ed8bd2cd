# A warehouse with its PostgreSQL: the tables are moved on before each release, and dumped
# every night.

berth { stack = "warehouse" }

variable "release" { default = "1" }
variable "postgres" { default = "postgres:17" }
variable "migration" { default = "CREATE TABLE IF NOT EXISTS crates (id int PRIMARY KEY, weight int)" }

variable "password" {
  default   = "eleven barrels"
  sensitive = true
}

secret "postgres" { data = { password = var.password } }

locals {
  client = {
    PGHOST            = service.postgres.host
    PGUSER            = "postgres"
    PGPASSWORD        = secret.postgres.data.password
    PGCONNECT_TIMEOUT = "5"
  }
  find = "export PATH=$(echo /usr/lib/postgresql/*/bin):$PATH; "
}

deployment "postgres" {
  update { strategy = "recreate" }

  pod {
    labels = { app = "postgres" }

    container "postgres" {
      image = var.postgres
      pull  = "never"
      env   = { POSTGRES_PASSWORD = secret.postgres.data.password }
      command = ["/bin/sh", "-ec", <<-EOT
        ${local.find}
        echo "$POSTGRES_PASSWORD" >/tmp/password
        initdb -D /tmp/data -U postgres -A scram-sha-256 --pwfile /tmp/password -E UTF8 --locale=C
        echo 'host all all all scram-sha-256' >>/tmp/data/pg_hba.conf
        exec postgres -D /tmp/data -c 'listen_addresses=*' -c unix_socket_directories=/tmp -c jit=off
      EOT
      ]

      port "sql" { port = 5432 }

      readiness {
        period  = "500ms"
        timeout = "20s"
        exec { command = ["/bin/sh", "-c", "exec /usr/lib/postgresql/*/bin/pg_isready -h 127.0.0.1"] }
      }
    }
  }
}

service "postgres" {
  selector = deployment.postgres.pod.labels
  port "sql" { port = 5432 }
}

job "tables" {
  depends_on = [deployment.postgres]

  pod {
    container "psql" {
      image   = var.postgres
      pull    = "never"
      env     = merge(local.client, { MIGRATION = var.migration })
      command = ["/bin/sh", "-c", "${local.find} exec psql -v ON_ERROR_STOP=1 -c \"$MIGRATION\""]
    }
  }
}

deployment "desk" {
  replicas   = 2
  depends_on = [job.tables]

  update { min_ready_time = "1s" }

  pod {
    grace = "1s"

    container "desk" {
      image   = var.postgres
      pull    = "never"
      env     = merge(local.client, { RELEASE = var.release })
      command = ["/bin/sh", "-c", "${local.find} psql -c 'SELECT count(*) FROM crates' && exec sleep 1000000"]
    }
  }
}

job "dump" {
  schedule  = "02:15"
  time_zone = "Europe/Lisbon"
  retries   = 2

  pod {
    container "dump" {
      image   = var.postgres
      pull    = "never"
      env     = local.client
      command = ["/bin/sh", "-c", "${local.find} exec pg_dump --schema-only"]
    }
  }
}
