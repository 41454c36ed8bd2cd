# Written by "berth init"; commit it with the configuration.
# "berth init --upgrade" looks at the sources again.

module "berth:postgresql" {
  version = "2"
  hash    = "h1:nCthn34gGz9p7yf+koqqapl42CWJ5LkPbxxwXkPZRe4="
}
