// Package convert translates a Compose project or Kubernetes manifests into a configuration. It needs no
// cluster and no network, and the same input and images always give the same files.
//
// Package input reads the files, compose and kubernetes translate them into a draft, and draft writes that
// as HCL. Every key of the input is translated, known to be irrelevant, or reported with its line.
package convert
