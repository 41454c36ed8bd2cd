variable "name" {
  description = "Name of the objects."
  type        = string
  default     = "floating-address"
}

variable "address" {
  description = "IPv4 address that floats: a free one on the nodes' switch, or with a hook, one that a provider routes."
  type        = string
  default     = null

  validation {
    condition     = var.address == null || try(cidrhost("${var.address}/32", 0) == var.address && !strcontains(var.address, ":"), false)
    error_message = "The address must be an IPv4 address without a prefix length, such as \"192.0.2.80\"."
  }

  validation {
    condition     = !try(anytrue([for range in ["0.0.0.0/8", "127.0.0.0/8", "169.254.0.0/16", "224.0.0.0/3"] : cidrcontains(range, var.address)]), false)
    error_message = "The address cannot be a loopback, link-local, multicast or reserved address."
  }

  validation {
    condition     = (var.address == null) != (var.dns == null)
    error_message = "Set either address or dns."
  }
}

variable "dns" {
  description = "Instead of an address: the name of the A record that the hook points to a node, and its TTL in seconds."
  type        = object({ name = string, ttl = number })
  default     = null

  validation {
    condition     = var.dns == null || can(regex("^([a-z0-9][a-z0-9-]*\\.)+[a-z][a-z0-9-]*$", var.dns.name))
    error_message = "The name must be a host name in lower case without a final dot, such as \"entrance.shop.example\"."
  }

  validation {
    condition     = var.dns == null || try(contains(range(1, 301), var.dns.ttl), false)
    error_message = "The TTL must be a whole number of seconds from 1 to 300."
  }

  validation {
    condition     = var.dns == null || var.hook != null
    error_message = "A DNS record needs a hook that changes it, such as \"nsupdate\"."
  }
}

variable "hook" {
  description = "Text of a script that moves the address or the record, or one of the included scripts: hcloud or nsupdate."
  type        = string
  default     = null

  validation {
    condition     = var.hook == null || try(contains(["hcloud", "nsupdate"], var.hook) || startswith(trimprefix(var.hook, "\uFEFF"), "#!"), false)
    error_message = "The hook must be \"hcloud\", \"nsupdate\", or the text of a script that begins with #!. Read it with file(\"PATH\")."
  }
}

variable "hook_secret" {
  description = "Token or key, which the hook receives as HOOK_SECRET."
  type        = string
  default     = ""
  sensitive   = true
}

variable "hook_env" {
  description = "Further environment variables of the hook."
  type        = map(string)
  default     = {}
}

variable "hook_interval" {
  description = "Seconds between two reads by the elected node. The other nodes wait six times as long."
  type        = number
  default     = 10

  validation {
    condition     = contains(range(1, 601), var.hook_interval)
    error_message = "The interval must be a whole number of seconds from 1 to 600."
  }
}

variable "hook_timeout" {
  description = "Time limit of one call of the hook, in seconds."
  type        = number
  default     = 15

  validation {
    condition     = contains(range(1, 121), var.hook_timeout)
    error_message = "The time limit must be a whole number of seconds from 1 to 120."
  }
}

variable "packages" {
  description = "Debian packages that the hook needs. They are added to the image that the module builds."
  type        = list(string)
  default     = []

  validation {
    condition     = alltrue([for name in var.packages : can(regex("^[a-z0-9][a-z0-9+.-]+$", name))])
    error_message = "Each entry must be the name of one Debian package."
  }
}

variable "image" {
  description = "Image with the programs of image/Dockerfile and those of the hook. Default: the module builds it."
  type        = string
  default     = null
}

variable "router_id" {
  description = "VRRP router ID. Each use of this module in a cluster needs its own, which no router on the switch uses."
  type        = number
  default     = 51

  validation {
    condition     = contains(range(1, 256), var.router_id)
    error_message = "The router ID must be a whole number from 1 to 255."
  }
}

variable "http_port" {
  description = "Port at which the ingress nodes serve HTTP, for the health check."
  type        = number
  default     = 80

  validation {
    condition     = var.http_port >= 1 && var.http_port <= 65535 && floor(var.http_port) == var.http_port
    error_message = "The port must be a whole number from 1 to 65535."
  }
}
