# The configuration under test: the module and the network block.

variable "address" { default = "192.0.2.80" }
variable "dns" { default = null }
variable "hook" { default = null }
variable "image" { default = "registry.example/keepalived:1" }

module "floating-address" {
  source = "../"

  address = var.address
  dns     = var.dns
  hook    = var.hook
  image   = var.image
}

network "cluster" {
  entrance    = module.floating-address.entrance
  drain_delay = module.floating-address.drain_delay
}
