# A Prometheus that finds what there is to measure by itself: it asks the masters, as the
# workload that it is, with the certificate that `identity` puts into /run/berth. They list
# the ready pods behind every service port called "metrics", the nodes and the masters.
# It evaluates the rules in alerts.yml. dashboard.json is a dashboard to import into Grafana.
#
#   berth -C examples/prometheus apply
#   berth port-forward -n monitoring stateful_set/prometheus 9090

berth {
  stack     = "prometheus"
  namespace = "monitoring"
}

variable "image" { default = "prom/prometheus:v3.5.0" }
variable "program" { default = "/bin/prometheus" }

stateful_set "prometheus" {
  replicas = 1

  pod {
    labels   = { app = "prometheus" }
    identity = true

    container "prometheus" {
      image   = var.image
      command = [var.program]
      args    = ["--config.file=/etc/prometheus/prometheus.yml", "--storage.tsdb.path=/data"]

      port "metrics" { port = 9090 }

      readiness {
        http {
          port = "metrics"
          path = "/-/ready"
        }
      }

      resources {
        cpu    = "100m"
        memory = "256Mi"
      }

      mount "config" { path = "/etc/prometheus" }
      mount "data" { path = "/data" }
    }

    volume "config" { config_map = config_map.prometheus.name }
    volume "data" { size = "10Gi" }
  }
}

# The masters report metrics only for the objects that Prometheus may read. This grant does not
# reveal the values of secrets.
grant "prometheus" {
  to         = ["stateful_set/monitoring/prometheus"]
  may        = "read"
  namespaces = ["*"]
}

config_map "prometheus" {
  reload = "signal" # Prometheus reads its configuration again after a SIGHUP
  data = {
    "prometheus.yml" = file("prometheus.yml")
    "alerts.yml"     = file("alerts.yml")
  }
}

service "prometheus" {
  selector = stateful_set.prometheus.pod.labels
  port "metrics" { port = 9090 }
}
