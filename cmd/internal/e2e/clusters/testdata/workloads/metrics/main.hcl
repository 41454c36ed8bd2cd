# node-exporter sees the node as it is: its network, its processes, its files.

berth { stack = "metrics" }

variable "image" { default = "quay.io/prometheus/node-exporter:v1.9.1" }
variable "command" {
  type    = list(string)
  default = ["/bin/node_exporter"]
}

daemon_set "node-exporter" {
  pod {
    host_network = true
    host_pid     = true

    container "exporter" {
      image   = var.image
      command = concat(var.command, ["--path.rootfs=/node", "--web.listen-address=:9100"])

      readiness {
        period  = "500ms"
        timeout = "20s"
        http {
          path = "/metrics"
          port = 9100
        }
      }

      mount "root" {
        path      = "/node"
        read_only = true
      }
    }

    volume "root" { host_path = "/" }
  }
}
