# keepalived on all ingress nodes. It keeps an address, or a DNS record, on a node whose ingress works.

locals {
  mode    = var.dns != null ? "dns" : var.hook != null ? "provider" : "switch"
  image   = var.image != null ? var.image : image.keepalived[0].ref
  hooks   = var.hook != null ? [contains(["hcloud", "nsupdate"], var.hook) ? file("${path.module}/hooks/${var.hook}.sh") : var.hook] : []
  address = var.address != null ? var.address : ""

  scripts = merge(
    { for name in fileset("${path.module}/scripts", "*.sh") : name => file("${path.module}/scripts/${name}") },
    { for hook in local.hooks : "hook" => hook },
  )
}

image "keepalived" {
  count = var.image == null ? 1 : 0

  context = "${path.module}/image"
  args    = { PACKAGES = join(" ", var.packages) }
}

config_map "scripts" {
  name = var.name

  # A checkout on Windows can add a byte order mark and carriage returns, which shells do not accept.
  data = { for name, text in local.scripts : name => replace(trimprefix(text, "\uFEFF"), "\r\n", "\n") }
}

secret "hook" {
  count = length(local.hooks)

  name = var.name
  data = { secret = var.hook_secret }
}

daemon_set "keepalived" {
  name = var.name

  # The new pod waits beside the old one and then takes its place, so an update does not move the address.
  update {
    surge          = 1
    unavailable    = 0
    min_ready_time = "5s"
  }

  pod {
    labels            = { floating-address = var.name }
    host_network      = true
    priority          = 1000
    max_restart_delay = "5s"

    constraint {
      attribute = "berth/ingress"
      value     = "true"
    }

    container "keepalived" {
      image   = local.image
      command = ["bash", "/scripts/main.sh"]
      env = {
        ADDRESS      = local.address
        NODE_ADDRESS = self.node_address
        MODE         = local.mode
        NAME         = "${berth.namespace}/${var.name}"
        ENTRANCE     = try(var.dns.name, var.address)
        ROUTER_ID    = var.router_id
        HTTP_PORT    = var.http_port
      }

      capabilities { add = ["NET_ADMIN", "NET_RAW"] }

      mount "scripts" { path = "/scripts" }
      mount "pod" { path = "/run/pod" }
      mount "node" { path = "/run/node" }
      mount "interfaces" { path = "/run/interfaces" }

      readiness {
        timeout = "10s"
        exec { command = ["test", "-e", "/run/pod/ready"] }
      }

      resources {
        cpu    = "100m"
        memory = "32Mi"
      }
    }

    dynamic "container" {
      for_each = local.hooks
      labels   = ["hook"]

      content {
        image   = local.image
        command = ["bash", "/scripts/repeat-hook.sh"]
        env = merge(var.hook_env, {
          ADDRESS        = local.address
          NODE_ADDRESS   = self.node_address
          NODE           = self.node
          PUBLIC_ADDRESS = self.node_labels["public-address"]
          DNS_NAME       = try(var.dns.name, "")
          DNS_TTL        = try(var.dns.ttl, "")
          HOOK_SECRET    = secret.hook[0].data.secret
          HOOK_INTERVAL  = var.hook_interval
          HOOK_TIMEOUT   = var.hook_timeout
        })

        no_new_privileges = true
        capabilities { drop = ["ALL"] }

        mount "scripts" { path = "/scripts" }
        mount "pod" { path = "/run/pod" }

        readiness {
          timeout = "10s"
          failure = 1
          exec { command = ["test", "-e", "/run/pod/hook-works"] }
        }

        resources {
          cpu    = "50m"
          memory = "32Mi"
        }
      }
    }

    volume "scripts" {
      config_map = config_map.scripts.name
      mode       = "0555"
    }

    volume "pod" {
      empty_dir {
        memory = true
        size   = "1Mi"
      }
    }

    # The locks with which the old and the new pod of a node take turns.
    volume "node" {
      host_path = "/run/floating-address-${var.router_id}"
      create    = true
      shared    = true
    }

    # The kernel's ARP settings, which are read-only in a container's own /proc.
    volume "interfaces" {
      host_path = "/proc/sys/net/ipv4/conf"
      shared    = true
    }
  }
}

output "entrance" {
  description = "Value for entrance in the network block."
  value       = [try(var.dns.name, var.address)]
}

output "drain_delay" {
  description = "Value for drain_delay in the network block: the time for the election, the hook and the TTL."
  value       = "${15 + (var.hook != null ? var.hook_timeout : 0) + try(var.dns.ttl, 0)}s"
}
