given { directory = "../platform" }
given { directory = "../db" }

run "the shop is served at the domain of its environment" {
  command = "apply"

  assert {
    condition     = output.url == "http://dev.localhost"
    error_message = "The ingress must use the domain that the platform stack provides."
  }
}
