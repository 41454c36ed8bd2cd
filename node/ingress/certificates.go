package ingress

import "crypto/tls"

// interim is what serves a host until the node has the certificate that its ingress names.
type interim struct {
	former   *tls.Certificate // from the masters
	previous *tls.Certificate // from the previous table, until the masters' has arrived
	expected bool             // the masters have a certificate, or another node may already redirect to one
	unknown  bool             // the masters have not examined the host yet
}
