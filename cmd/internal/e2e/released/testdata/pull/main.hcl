# With an image of the registry, at whose port nothing listens, this rollout keeps waiting for an image_pull.

berth {
  stack     = "pull"
  namespace = "shop"
}

variable "image" { default = "shop/web:1" }

secret "registry" {
  data = {
    registry = "127.0.0.1:1"
    username = "shop"
    password = "the password of the registry"
  }
}

deployment "pull" {
  update {
    strategy          = "recreate"
    progress_deadline = "1h"
  }

  pod {
    grace            = "1s"
    registry_secrets = [secret.registry.name]

    container "pull" {
      image   = var.image
      command = ["/web", "stock"]
      pull    = var.image == "shop/web:1" ? "never" : null
    }
  }
}
