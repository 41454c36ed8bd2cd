# TestFailoverDrill adds these zones to examples/failover.

node "zoned" {
  for_each = { n1 = "a", n2 = "b", n3 = "c", n4 = "a" }
  name     = each.key
  labels   = { zone = each.value }
}
