// Package ingress serves requests from outside the cluster: it finds the ingress and path for a
// host, applies their rules, and forwards the request directly to a ready pod. The routing table is
// built from a view of the cluster and the secrets of ingresses. It is immutable and replaced as a
// whole, so that changes do not interrupt requests. The standard library implements the protocols
// (net/http, httputil.ReverseProxy), and acmez gets certificates by ACME. The package does not
// know where views and secrets come from, and does not use iptables or the virtual addresses of
// services.
//
// The same table has the TCP and UDP ports that ingresses forward. The server relays their connections
// and datagrams to pods in the same way as requests.
package ingress
