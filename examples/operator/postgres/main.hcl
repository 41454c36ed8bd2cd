# The type "postgres": a primary that writes, replicas that follow it, and a dump each night.
# The operator beside this directory writes the variables in the second group.

variable "name" { description = "The instance's own name, without being set." }

variable "password" {
  description = "Password of the user postgres."
  sensitive   = true
}

variable "replicas" {
  description = "Number of members, the primary among them."
  default     = 2
}

variable "size" {
  description = "Size of each member's data, and of the dumps."
  default     = "20Gi"
}

variable "image" { default = "postgres:17" }

variable "primary" { default = 0 }     # index of the member that writes
variable "created" { default = false } # there is a database, so no member may make one
variable "synced" { default = -1 }     # index of the replica that has every confirmed row; -1: none
variable "fenced" { default = 0 }      # the newest pod that may have written before that
variable "silent" { default = {} }     # since when members have not answered, by index
variable "history" { default = "" }    # the restores that the operator has dealt with
variable "ready" { default = false }

secret "admin" { data = { password = var.password } }

config_map "files" {
  reload = "signal" # another primary restarts nothing

  data = {
    primary       = tostring(var.primary)
    created       = tostring(var.created)
    "pg_hba.conf" = file("${path.module}/pg_hba.conf")
  }
}

stateful_set "members" {
  replicated = true
  replicas   = max(var.replicas, var.primary + 1) # the primary stays until another one writes

  pod {
    labels = { app = "postgres" }

    # A node is lost after 25s at the earliest. Its members have ended 5s before, so another one may write.
    stop_when_cut_off = "15s"
    grace             = "5s"

    container "postgres" {
      image   = var.image
      user    = "999:999" # the image's postgres; a new volume belongs to it
      command = ["/bin/sh", "-c", file("${path.module}/start.sh"), "start.sh", self.index, var.name]
      env     = { PGPASSWORD = secret.admin.data.password, PGCONNECT_TIMEOUT = "2" }
      reap    = true # as process 1, PostgreSQL would take the orphan of a canceled probe for a crash

      port "sql" { port = 5432 }

      readiness {
        period  = "1s"
        timeout = "5s"
        exec { command = ["/bin/sh", "-c", "exec /usr/lib/postgresql/*/bin/pg_isready -h 127.0.0.1"] }
      }

      liveness { # a server that has not answered for a minute is started again; a copy may take its time
        failure = 12
        exec { command = ["/bin/sh", "-c", "[ ! -e /tmp/.s.PGSQL.5432 ] || /usr/lib/postgresql/*/bin/pg_isready -h /tmp; [ $? != 2 ]"] }
      }

      mount "files" { path = "/files" }
      mount "data" { path = "/data" }
      mount "unused" { path = "/var/lib/postgresql/data" } # the image's VOLUME
    }

    volume "files" { config_map = config_map.files.name }
    volume "data" { size = var.size }

    volume "unused" {
      empty_dir {}
    }
  }
}

service "primary" {
  name     = var.name
  selector = { app = "postgres", "berth/index" = tostring(var.primary) }

  port "sql" { port = 5432 }
}

volume "dumps" { size = var.size }

job "backup" { # a dump for each day of the week
  schedule = "03:00"

  pod {
    container "dump" {
      image   = var.image
      user    = "999:999"
      command = ["/bin/sh", "-c", "exec /usr/lib/postgresql/*/bin/pg_dumpall -U postgres -h ${var.name} -f /dumps/$(date +%u).sql"]
      env     = { PGPASSWORD = secret.admin.data.password }

      mount "dumps" { path = "/dumps" }
    }

    volume "dumps" { volume = volume.dumps.name }
  }
}

output "host" { value = service.primary.host }
