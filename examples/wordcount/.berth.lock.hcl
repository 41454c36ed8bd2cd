# Written by "berth init"; commit it with the configuration.
# "berth init --upgrade" looks at the sources again.

module "berth:postgresql" {
  version = "2"
  hash    = "h1:5+Zj6nUQks4WKcABeLcMtdEY2IEW6VVP8CcdnIr7O5w="
}
