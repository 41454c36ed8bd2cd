# A single writer on network storage with the settings of docs/storage.md, and a pod with the shortest lease on each node.

berth { stack = "writer" }

volume_class "share" {
  directory {
    path            = "/mnt/share"
    shared_by_nodes = true
  }
}

stateful_set "writer" {
  pod {
    labels            = { app = "writer" }
    stop_when_cut_off = "25s"
    grace             = "5s"

    container "main" {
      image       = "lab.test/writer:1"
      pull        = "never"
      command     = ["/writer", "/data/log"]
      stop_signal = "SIGUSR1"

      port "http" { port = 8080 }

      mount "data" { path = "/data" }
    }

    volume "data" {
      size  = "16Mi"
      class = volume_class.share.name
    }
  }
}

daemon_set "bystander" {
  pod {
    stop_when_cut_off = "1s"
    grace             = "1s"

    container "main" {
      image   = "lab.test/writer:1"
      pull    = "never"
      command = ["/writer", "/dev/null"]
    }
  }
}

service "site" {
  selector = stateful_set.writer.pod.labels

  port "http" {
    port   = 80
    target = "http"
  }
}

ingress "site" {
  host = "site.test"

  path "/" { service = service.site.name }
}
