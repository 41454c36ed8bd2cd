package view

import (
	"cmp"
	"fmt"
	"io"
	"net/netip"

	"github.com/berthdev/berth/cluster/object"
)

// PendingCertificate prints how an ingress is served until it has its ACME certificate, and the DNS records that it needs.
func PendingCertificate(w io.Writer, in *object.Ingress) {
	host := in.Spec.Host
	fmt.Fprintf(w, "\nThe certificate for %s has not been issued yet; %s.\n", host, cmp.Or(servedMeanwhile(in.Status.Certificate), "HTTPS starts when it is"))
	if len(in.Status.Nodes) == 0 {
		fmt.Fprintln(w, `No node has the label berth/ingress = "true". Label one, and create a DNS record for the host with its public address.`)
		return
	}
	fmt.Fprintln(w, "The host must lead to port 80 of the ingress nodes. If it does not yet, create these DNS records:")
	for _, n := range in.Status.Nodes {
		kind, value := "A", "(the address of node "+n.Name+")"
		if address, err := netip.ParseAddr(n.Address); err == nil {
			value = address.WithZone("").String()
			if address.Is6() {
				kind = "AAAA"
			}
		}
		fmt.Fprintf(w, "  %s. IN %s %s\n", host, kind, value)
	}
	fmt.Fprintln(w, "Behind a load balancer or NAT, use the public address instead.")
	fmt.Fprintf(w, "Wait for the certificate with: berth wait %s\n", in.Ref())
}

// servedMeanwhile says how a host is served without its own certificate, or returns "".
func servedMeanwhile(c object.IngressCertificate) string {
	switch {
	case c.Plain:
		return "plain HTTP serves meanwhile, without a redirect"
	case c.Former != "":
		return "the former certificate serves meanwhile"
	}
	return ""
}
