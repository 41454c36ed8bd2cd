node "ingress" {
  count  = 2
  labels = { "berth/ingress" = "true" }
}

node "worker" {}

run "only the ingress nodes run keepalived" {
  command = "apply"

  assert {
    condition     = plan.pods_started == 2
    error_message = "Each of the two ingress nodes must get one pod."
  }
}

run "an update starts each pod before it stops the old one" {
  variables { image = "registry.example/keepalived:2" }

  assert {
    condition     = plan.pods_stopped == 2 && plan.daemon_set["floating-address"].min_ready == 2
    error_message = "The address would move if a node had no pod."
  }
}

run "a drain waits for the TTL" {
  variables {
    address = null
    dns     = { name = "entrance.shop.example", ttl = 60 }
    hook    = "#!/bin/sh"
  }

  assert {
    condition     = module.floating-address.drain_delay == "90s" && module.floating-address.entrance[0] == "entrance.shop.example"
    error_message = "The network block must get the record's name, and a delay that includes its TTL."
  }
}

run "a record needs a hook" {
  variables {
    address = null
    dns     = { name = "entrance.shop.example", ttl = 60 }
  }

  expect_error = "needs a hook"
}

run "the address cannot carry other settings of keepalived" {
  variables { address = "192.0.2.80 dev eth1" }

  expect_error = "must be an IPv4 address"
}
