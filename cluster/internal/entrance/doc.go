// Package entrance is the masters' part of the ingress. It stores the ACME certificates that ingress nodes
// share, lets one node at a time order each of them, remembers how each host was last served, and writes
// certificates and nodes into the status of ingresses.
//
// It is not a controller, because it needs the keyring and forecasts have no use for it.
package entrance
