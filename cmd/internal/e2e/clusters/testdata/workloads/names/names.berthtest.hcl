run "the members start" {
  command = "apply"

  assert {
    condition     = plan.outcome == "healthy"
    error_message = "The set must become healthy."
  }
}

run "a rollout still waits for readiness" {
  command = "apply"

  variables { release = "2" }

  assert {
    condition     = plan.stateful_set["db"].min_ready == 1
    error_message = "One member must stay ready."
  }
}
