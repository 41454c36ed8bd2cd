# Defines which jobs may log in to a cluster, and what they may do there. An administrator
# applies this stack with setup.sh. It is outside stacks/, so that no job changes its own rights.

berth {
  stack   = "access"
  cluster = var.cluster
}

variable "env" { default = "dev" }
variable "cluster" { default = "" }
variable "forge" { type = string }
variable "repository_id" { type = string }

variable "issuer" {
  type        = string
  default     = null
  description = "The issuer of identity tokens, if you host GitHub or GitLab yourself."
}

locals {
  forge = {
    github = {
      issuer     = "https://token.actions.githubusercontent.com"
      name_claim = "actor"
      any_job    = { repository_id = var.repository_id }
      review     = { event_name = "pull_request" }
      schedule   = { ref = "refs/heads/main", event_name = "schedule" }
      merge      = { ref = "refs/heads/main", event_name = "push" }
    }
    gitlab = {
      issuer     = "https://gitlab.com"
      name_claim = "user_login"
      any_job    = { project_id = var.repository_id }
      review     = { pipeline_source = "merge_request_event" }
      schedule   = { ref_path = "refs/heads/main", pipeline_source = "schedule" }
      merge      = { ref_path = "refs/heads/main", pipeline_source = "push" }
    }
  }[var.forge]

  # Every login names its event. On GitHub, anyone can cause events such as pull_request_target,
  # whose tokens also have the ref of main.
  logins = {
    plan    = local.forge.review
    preview = local.forge.review
    deploy  = merge(local.forge.merge, { environment = var.env })
    promote = local.forge.merge
    drift   = local.forge.schedule
    sweep   = local.forge.schedule
  }
}

identity_provider "ci" {
  issuer   = coalesce(var.issuer, local.forge.issuer)
  audience = "berth-${var.env}"

  dynamic "login" {
    for_each = local.logins
    labels   = [login.key]

    content {
      claims     = merge(local.forge.any_job, login.value)
      name_claim = local.forge.name_claim
    }
  }
}

grant "plan" {
  to         = ["login/ci/plan", "login/ci/promote", "login/ci/drift"]
  may        = "read"
  namespaces = [var.env]
}

grant "preview" {
  count      = var.env == "staging" ? 1 : 0
  to         = ["login/ci/preview", "login/ci/sweep"]
  may        = "write"
  namespaces = ["pr-*"]
}

grant "deploy" {
  to         = ["login/ci/deploy"]
  may        = "write"
  namespaces = [var.env]
}

# The platform stack declares the namespace itself, which is a cluster-wide object.
grant "deploy-namespace" {
  to         = ["login/ci/deploy"]
  may        = "write"
  namespaces = ["*"]
  kinds      = ["namespace"]
}
