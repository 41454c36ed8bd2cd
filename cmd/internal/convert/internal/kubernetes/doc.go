// Package kubernetes translates Kubernetes manifests. It walks the parsed YAML instead of decoding it
// into Kubernetes' types, which keeps the line of every key and finds the keys that it does not know.
package kubernetes
