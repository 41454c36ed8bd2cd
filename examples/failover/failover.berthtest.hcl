node "m" {
  count   = 3
  master  = true
  ingress = true
}

given {}

run "any machine may fail" {
  max_outage = "45s"
}
