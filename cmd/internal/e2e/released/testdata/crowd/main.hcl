# Two network policies with the same peers, whose changes the nodes receive as patches.

berth {
  stack     = "crowd"
  namespace = "shop"
}

variable "replicas" { default = 2 }

deployment "crowd" {
  replicas = var.replicas

  pod {
    labels = { app = "crowd" }
    grace  = "1s"

    container "crowd" {
      image   = "shop/web:1"
      command = ["/web", "stock"]
      pull    = "never"
    }
  }
}

network_policy "crowd" {
  count    = 2
  name     = "crowd-${count.index}"
  selector = deployment.crowd.pod.labels

  ingress {
    from { selector = deployment.crowd.pod.labels }
  }
}
