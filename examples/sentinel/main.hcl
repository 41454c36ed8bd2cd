# Redis on three nodes. Sentinel chooses the primary, and the service "redis" follows it.

berth { prevent_harm = true }

variable "image" { default = "redis:7" }

locals {
  labels = { app = "redis" }
}

service "redis" {
  selector = local.labels
  role     = "primary"

  port "redis" { port = 6379 }
}

# The members need each other's names, such as member-0.member, to become ready.
service "member" {
  type            = "headless"
  selector        = local.labels
  include_unready = true
}

stateful_set "member" {
  replicas   = 3
  start      = "together"
  depends_on = [service.member]

  update { min_ready_time = "15s" } # Sentinel looks for new replicas every 10 seconds

  pod {
    labels = local.labels
    avoid { labels = local.labels }

    container "redis" {
      image       = var.image
      user        = "redis"
      command     = ["sh", "-c", file("redis.sh")]
      before_stop = ["sh", "-c", file("switchover.sh")]

      port "redis" { port = 6379 }
      mount "data" { path = "/data" }

      primary {
        takeover = "10s"
        period   = "1s"
        exec { command = ["sh", "-c", "redis-cli INFO replication | grep -q role:master"] }
      }

      readiness {
        period  = "2s"
        timeout = "5s"
        exec { command = ["sh", "-c", "redis-cli -e PING && redis-cli INFO replication | grep -Eq 'role:master|link_status:up'"] }
      }
    }

    container "sentinel" {
      sidecar = true
      image   = var.image
      user    = "redis"
      command = ["sh", "-c", file("sentinel.sh")]

      port "sentinel" { port = 26379 }
      mount "data" { path = "/data" }
    }

    volume "data" { size = "1Gi" }
  }
}
