namespace "shop" {
  quota { storage = "80Mi" }
}

namespace "other" {}

grant "shop" {
  to         = ["kim"]
  may        = "write"
  namespaces = ["shop"]
}
