# TestFailoverDrill adds these sites to examples/failover.

variable "most_memory" {
  description = "More than half of a node's memory."
  type        = string
}

module "single" {
  source        = "../../cmd/internal/scaffold/modules/postgresql"
  major_version = 17
  size          = var.size
  password      = var.password
  image         = var.images.database
}

module "one-database" {
  source = "./site"
  name   = "one-database"
  image  = image.app.ref
  env    = { DATABASE_URL = module.single.url, DATABASE_READ_URL = module.single.url }
  volume = volume.uploads.name
}

volume "local" {
  size   = var.size
  shared = true
}

# This site has its own table, because the others do not have its files.
module "local-uploads" {
  source = "./site"
  name   = "local-uploads"
  image  = image.app.ref
  env    = merge(local.env, { PGOPTIONS = "-c search_path=apart" })
  volume = volume.local.name
}

module "one-pod" {
  source   = "./site"
  name     = "one-pod"
  image    = image.app.ref
  env      = local.env
  volume   = volume.uploads.name
  replicas = 1
}

module "no-capacity" {
  source   = "./site"
  name     = "no-capacity"
  image    = image.app.ref
  env      = local.env
  volume   = volume.uploads.name
  replicas = 1
  memory   = var.most_memory
}

deployment "ballast" {
  replicas = 2

  pod {
    container "idle" {
      image = image.app.ref

      resources { memory = var.most_memory }
    }
  }
}
