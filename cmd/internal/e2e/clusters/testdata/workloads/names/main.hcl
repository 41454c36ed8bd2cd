variable "release" { default = "1" }

variable "deny" {
  type    = list(string)
  default = []
}

stateful_set "db" {
  replicas = 2

  pod {
    labels = { app = "db" }

    container "db" {
      image = "t/echo:1"
      pull  = "never"
      args  = ["serve", "db", "${self.name}.db", "${self.name}.peers", "my_db", "XMPP.meet.jitsi", "muc.xmpp.meet.test"]
      env   = { VERSION = var.release }

      readiness {
        timeout = "20s"
        exec { command = ["/echo", "dial", "db:7000"] }
        period = "1s"
      }
    }
  }
}

service "db" {
  type            = "headless"
  selector        = stateful_set.db.pod.labels
  include_unready = true
  aliases         = ["my_db", "XMPP.meet.jitsi"]
}

service "peers" {
  type     = "headless"
  selector = stateful_set.db.pod.labels
}

service "echo" {
  selector        = stateful_set.db.pod.labels
  include_unready = true
  aliases         = ["muc.xmpp.meet.test"]

  port "tcp" { port = 7000 }

  port "udp" {
    port     = 7000
    protocol = "udp"
  }
}

network_policy "db" {
  selector = { app = "db" }

  ingress {
    from { nodes = true }
    from { selector = { app = "db" } }
  }
}

# The node's own DNS server uses port 53 too, at another address.
ingress "echo" {
  deny             = var.deny
  connection_limit = 25

  port "tcp" {
    port    = 53
    service = service.echo.name
  }

  port "udp" {
    port     = 53
    protocol = "udp"
    service  = service.echo.name
  }
}

ingress "site" {
  cors { origins = ["https://app.example"] }

  path "/" {
    redirect { to = "/elsewhere" }
  }
}

namespace "other" {}

pod "stranger" {
  namespace = "other"

  container "stranger" {
    image = "t/echo:1"
    pull  = "never"
    args  = ["serve"]
  }
}
