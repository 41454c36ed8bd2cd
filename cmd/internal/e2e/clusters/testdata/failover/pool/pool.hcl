# TestFailoverDrill adds this libpq client to examples/failover.

daemon_set "pool" {
  pod {
    labels = { app = "site", role = "pool" }
    grace  = "1s"

    volume "results" { host_path = "/var/log" }

    container "pool" {
      image   = var.images.database
      command = ["python3", "-c", file("pool.py")]
      env     = local.env

      mount "results" { path = "/results" }
    }
  }
}
