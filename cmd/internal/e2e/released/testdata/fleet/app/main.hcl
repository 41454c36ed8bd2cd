berth {
  stack     = "app"
  namespace = "shop"
}

data "stack" "vault" {}

deployment "app" {
  pod {
    grace = "1s"

    container "app" {
      image   = "shop/web:1"
      command = ["/web", "stock"]
      pull    = "never"
      env     = { EDITION = data.stack.vault.outputs.edition }

      env_from { secret = "api" }
    }
  }
}
