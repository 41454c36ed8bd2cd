berth { stack = "entrance" }

variable "address" { default = null }
variable "dns" { default = null }
variable "hook" { default = null }
variable "hook_env" { default = {} }

variable "hook_secret" {
  default   = ""
  sensitive = true
}

module "floating-address" {
  source = "./module"

  image       = "lab.test/floating-address:1"
  address     = var.address
  dns         = var.dns
  hook        = var.hook == null ? null : file("module/hooks/${var.hook}")
  hook_env    = var.hook_env
  hook_secret = var.hook_secret
}

network "cluster" {
  entrance    = module.floating-address.entrance
  drain_delay = module.floating-address.drain_delay
}
