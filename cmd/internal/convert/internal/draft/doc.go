// Package draft holds a configuration while it is being translated, and writes it as files. It has
// what Compose and Kubernetes need alike: valid names, variables, secrets, the order of workloads, and
// the notes of the report.
package draft
