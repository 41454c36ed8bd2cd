# A pod with a volume that can be on any node.

berth {
  stack     = "disk"
  namespace = "shop"
}

stateful_set "disk" {
  pod {
    grace = "1s"

    container "disk" {
      image   = "shop/web:1"
      command = ["/web", "stock"]
      pull    = "never"

      mount "data" { path = "/data" }
    }

    volume "data" { size = "16Mi" }
  }
}
