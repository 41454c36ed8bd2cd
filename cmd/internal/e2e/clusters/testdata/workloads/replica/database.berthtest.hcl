run "the first apply" {
  command = "apply"

  assert {
    condition     = plan.outcome == "healthy" && length(distinct(values(plan.placements))) == 2
    error_message = "Primary and replica stand on two nodes."
  }
}

run "another image" {
  variables { image = "postgres:17.2" }

  assert {
    condition     = [for s in plan.timeline : s.object if s.op == "stop"][0] == "pod.db-1" && plan.stateful_set["db"].min_ready == 1
    error_message = "The replica is first, and the primary serves meanwhile."
  }
}
