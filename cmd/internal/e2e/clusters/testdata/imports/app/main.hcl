variable "namespace" { default = "shop" }
variable "image" { default = "localhost/web:1" }
variable "pull" { default = "missing" }
variable "host_pid" { default = false }

deployment "web" {
  namespace = var.namespace

  pod {
    host_pid = var.host_pid

    container "web" {
      image = var.image
      pull  = var.pull

      readiness {
        tcp { port = 7080 }
        period  = "200ms"
        timeout = "10s"
      }
    }
  }
}
