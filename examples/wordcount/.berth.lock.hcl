# Written by "berth init"; commit it with the configuration.
# "berth init --upgrade" looks at the sources again.

module "berth:postgresql" {
  version = "1"
  hash    = "h1:UctMf14pmIojhrcfy/VcoT4WcvewR0vGyeqG6HmsS7A="
}
