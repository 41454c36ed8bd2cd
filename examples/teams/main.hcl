# Two teams, each in its namespaces; a pipeline, a dashboard, the platform and people on call.
# An administrator applies this in a stack of its own.
berth { stack = "access" }

variable "teams" { default = ["shop", "pay"] }

# People log in here. The groups that the claim brings are login/corp/staff/GROUP to grants.
identity_provider "corp" {
  issuer   = "https://login.example"
  audience = "berth"

  browser { scopes = ["email", "groups"] }

  login "staff" {
    claims       = { hd = "example" }
    name_claim   = "email"
    groups_claim = "groups"
  }
}

# Jobs of protected branches are login/gitlab/main/acme/shop and so on; all others login/gitlab/any.
identity_provider "gitlab" {
  issuer   = "https://gitlab.com"
  audience = "berth"

  login "main" {
    claims       = { namespace_path = "acme", ref_protected = "true" }
    groups_claim = "project_path"
  }
  login "any" {
    claims = { namespace_path = "acme" }
  }
}

namespace "team" {
  for_each = toset(var.teams)
  name     = each.key

  quota {
    cpu    = 16
    memory = "32Gi"
  }
}

# Everything in the team's namespace, by hand and from its pipeline; also letting others in.
grant "team" {
  for_each   = toset(var.teams)
  to         = ["login/corp/staff/${each.key}", "login/gitlab/main/acme/${each.key}"]
  may        = "grant"
  namespaces = [each.key]
}

# Teams must be able to read a storage class in order to name it, or to move a volume to it.
grant "classes" {
  to         = flatten([for team in var.teams : ["login/corp/staff/${team}", "login/gitlab/main/acme/${team}"]])
  may        = "read"
  namespaces = ["*"]
  kinds      = ["volume_class"]
}

# Jobs that plan merge requests, and a dashboard.
grant "look" {
  to         = ["login/gitlab/any", "deployment/tools/dashboard"]
  may        = "read"
  namespaces = ["*"]
}

grant "platform" {
  to         = ["login/corp/staff/platform"]
  may        = "write"
  namespaces = ["*"]
  kinds      = ["node", "namespace", "network", "policy", "freeze"]
}

# Everything, the machines too, but not without a reason.
grant "on-call" {
  to           = ["login/corp/staff/on-call"]
  may          = "grant"
  namespaces   = ["*"]
  host         = true
  needs_reason = true
}
