namespace "shop" {
  quota { storage = "24Mi" }
}

namespace "other" {}

grant "shop" {
  to         = ["kim"]
  may        = "write"
  namespaces = ["shop"]
}
