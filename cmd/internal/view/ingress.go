package view

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// servedAt lists the addresses of an ingress's nodes, and marks those that are not ready.
func servedAt(in *object.Ingress, _ time.Time) string {
	var parts []string
	for _, n := range in.Status.Nodes {
		text := cmp.Or(n.Address, n.Name)
		if n.Condition != object.NodeReady {
			text += " (" + n.Name + " is " + strings.ReplaceAll(string(cmp.Or(n.Condition, object.NodeNotReady)), "_", " ") + ")"
		}
		parts = append(parts, text)
	}
	return strings.Join(parts, ", ")
}

// ingressLacks returns what an ingress is missing, including the problems of its certificate.
func ingressLacks(in *object.Ingress, now time.Time) string {
	c, parts := in.Status.Certificate, []string{in.Status.Message}
	if c.Expiring {
		parts = append(parts, "the certificate "+certificateExpiry(c, now))
	}
	switch {
	case c.Failure != "" && c.Serial == "":
		parts = append(parts, "no certificate: "+c.Failure)
	case c.Failure != "":
		parts = append(parts, "the renewal failed: "+c.Failure)
	case c.Serial == "" && len(in.Status.Nodes) > 0 && in.Spec.TLS != nil && in.Spec.TLS.ACME != nil:
		parts = append(parts, "no node has reported a certificate yet")
	case c.Renewing:
		parts = append(parts, "a new certificate is being ordered")
	}
	parts = append(parts, servedMeanwhile(c))
	return strings.Join(slices.DeleteFunc(parts, func(s string) bool { return s == "" }), "; ")
}

func certificateExpiry(c object.IngressCertificate, now time.Time) string {
	at := c.Expires.UTC().Format(time.RFC3339)
	if c.Expires.Before(now) {
		return "expired at " + at
	}
	return "expires at " + at
}
