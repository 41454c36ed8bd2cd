# The only stack of an environment, with a certificate from Pebble that the ingress nodes share.

berth {
  stack     = "site"
  namespace = "shop"
}

ingress "site" {
  host = "site.test"

  tls {
    acme { directory = "https://10.237.0.1:14000/dir" }
  }

  path "/" {
    redirect { to = "/elsewhere" }
  }
}

deployment "site" {
  pod {
    grace = "1s"

    container "site" {
      image   = "shop/web:1"
      command = ["/web", "stock"]
      pull    = "never"
    }
  }
}
