# A notification whose webhook refuses connections, and an ingress with a fixed response.

berth {
  stack     = "alarm"
  namespace = "shop"
}

secret "chat" {
  data = { url = "http://127.0.0.1:1/hook" }
}

notification "chat" {
  secret     = secret.chat.name
  format     = "slack"
  namespaces = ["default"]
}

ingress "notice" {
  host = "notice.test"

  path "/" {
    response {
      status = 200
      body   = "Closed today."
    }
  }
}
