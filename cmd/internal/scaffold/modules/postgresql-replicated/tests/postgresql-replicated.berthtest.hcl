variables {
  major_version = 17
  password      = "first"
}

given {}

run "a new password restarts the members and then their client" {
  variables { password = "second" }

  assert {
    condition     = plan.pods_started == 4 && [for s in plan.steps : s.object if s.op == "start"][2] == "pod.pg-0"
    error_message = "The primary must restart after its replicas, and before the client."
  }
}

run "more space and other clients restart nothing" {
  variables {
    size    = "20Gi"
    clients = { app = "shop" }
  }

  assert {
    condition     = plan.change > 0 && plan.pods_stopped == 0
    error_message = "The members must keep running."
  }
}

run "a new major version is refused" {
  variables { major_version = 18 }

  expect_error = "would have an empty volume"
}
