# The pods get the files of these directories in /module, so a change restarts only the databases that use them.

locals {
  # Git on Windows may have changed the line endings of a copied module, which the shell does not accept.
  files = { for dir in ["server", "replication", "archive", "upgrade"] : dir => {
    for name in fileset("${path.module}/${dir}", "*") : name => replace(file("${path.module}/${dir}/${name}"), "\r\n", "\n")
  } }

  config_maps = [for files in [config_map.files, config_map.replication, config_map.archive, config_map.upgrade] : files.name if files != null]
}

config_map "files" {
  name = var.name

  data = merge(local.files.server, {
    "parameters.conf" = join("", [for name, value in local.settings : "${name} = '${replace(replace(value, "\\", "\\\\"), "'", "''")}'\n"])
    "parameters.json" = jsonencode(local.parameters)
  })
}

config_map "replication" {
  enabled = local.replicated
  name    = "${var.name}-replication"
  data    = local.files.replication
}

config_map "archive" {
  enabled = local.archive != null
  name    = "${var.name}-archive"
  data    = merge(local.files.archive, { "archive-ca.pem" = local.archive.ca })
}

config_map "upgrade" {
  enabled = var.upgrade != null
  name    = "${var.name}-upgrade"
  data    = local.files.upgrade
}
