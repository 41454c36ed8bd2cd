# Written by "berth init"; commit it with the configuration.
# "berth init --upgrade" looks at the sources again.

module "berth:postgresql" {
  version = "2"
  hash    = "h1:TMJQpeAYJn9XZhz85xjwrXJ9baYFnryx2scU0/reZ+w="
}
