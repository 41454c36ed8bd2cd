# A major upgrade. The job loads a trial dump while the site runs. The members then restart with the volumes of both
# versions, and upgrade/upgrade.sh moves the data.

locals {
  upgrades       = var.upgrade != null ? [var.upgrade] : []
  upgrade_mounts = var.upgrade != null ? { "v${var.upgrade.from}" = "/former", upgrade = "/upgrade" } : {}
  trial_labels   = { database-trial = var.name }
  former_image   = var.upgrade != null ? coalesce(var.upgrade.image, try(image.former.ref, null), "postgres:${var.upgrade.from}-trixie") : null
}

image "former" {
  enabled = var.upgrade != null && length(var.packages) > 0
  context = "${path.module}/image"

  args = {
    MAJOR_VERSION = var.upgrade.from
    PACKAGES      = replace(join(" ", var.packages), "postgresql-${var.major_version}-", "postgresql-${var.upgrade.from}-")
  }
}

job "trial" {
  enabled    = try(var.upgrade.trial, false)
  name       = "${var.name}-upgrade-trial"
  depends_on = [network_policy.clients]

  pod {
    labels = local.trial_labels
    grace  = "1s"

    container "trial" {
      image   = local.image
      user    = "postgres"
      command = ["sh", "/module/trial.sh", var.upgrade.max_pause_seconds]
      env     = merge(local.env, { PGDATA = "/trial/pgdata", SERVER = "${var.name}-0.${var.name}.${berth.namespace}.svc.cluster.local" })

      mount "files" { path = "/module" }
      mount "data" { path = "/trial" }

      resources {
        cpu    = "1m"
        memory = "1Mi"
        limits { memory = "${2 * var.memory_mib}Mi" }
      }
    }

    volume "files" {
      projected {
        source { config_map = config_map.files.name }
        source { config_map = config_map.upgrade.name }
      }
    }

    volume "data" {
      empty_dir {}
    }
  }
}
