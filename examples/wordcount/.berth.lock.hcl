# Written by "berth init"; commit it with the configuration.
# "berth init --upgrade" looks at the sources again.

module "berth:postgresql" {
  version = "2"
  hash    = "h1:XJnnJuB0EMfQFNwA29Y+vLMj8R7iS7hnFA7m83cvWOE="
}
