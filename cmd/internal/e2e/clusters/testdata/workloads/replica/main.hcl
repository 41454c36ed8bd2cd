# PostgreSQL with a replica. The members of a stateful set have a name and a volume for life:
# db-0 makes the database; db-1 starts when db-0 is ready, copies it over the network, and
# follows. `db-0.db` is the name of the one that can write; `db` is every ready member, to
# read from. A new version replaces db-1 first, then db-0, each on the node where its volume
# is: while db-0 starts again, nothing can be written. A replica that was away for more than
# wal_keep_size is not ready, and needs a new copy: `berth backup restore db-1-data --empty`.
# Berth makes no replica the primary: if db-0's node is lost, writers wait for it.
#
# If that node is gone for good, run `berth node remove NODE --off --restore-data`. The set is
# replicated, so db-0 starts empty on another node, copies db-1, and is the primary again. Rows
# that had not reached db-1 are lost. If both are lost, the member with the newest backup is
# restored (see examples/backup), and the other one copies it.
#
#   berth apply
#   berth exec -it db-0 -- psql -h localhost -U postgres

berth { stack = "database" }

variable "image" {
  type    = string
  default = "postgres:17" # or what examples/database/image makes of Debian's packages
}

variable "password" { # to change it later, run ALTER ROLE first
  type      = string
  default   = "twelve knots"
  sensitive = true
}

variable "size" {
  type    = string
  default = "10Gi"
}

secret "db" {
  data = { password = var.password }
}

stateful_set "db" {
  replicas   = 2
  replicated = true

  pod {
    grace = "30s"

    container "postgres" {
      image   = var.image
      user    = "999:999" # the image's postgres; a new volume belongs to it
      command = ["/bin/sh", "-c", file("${path.module}/postgres.sh")]
      env     = { NAME = self.name, PGPASSWORD = secret.db.data.password }

      port "sql" { port = 5432 }

      readiness {
        period  = "1s"
        timeout = "5s"
        exec { command = ["/bin/sh", "-c", file("${path.module}/ready.sh")] }
      }

      mount "data" { path = "/data" }
    }

    volume "data" { size = var.size }
  }
}

# Data that a deployment kept on a node, volume "data" { host_path = "/srv/db" }, comes along
# where it lies: stop that deployment, and let the first apply of the set have this block.
#
#   import {
#     to = volume.db-0-data
#     id = "n1:/srv/db"
#   }
