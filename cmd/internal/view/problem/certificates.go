package problem

import (
	"fmt"
	"time"

	"github.com/berthdev/berth/cluster/monitor"
)

// certificate adds the problem of a master or node that has not renewed its certificate in time.
func (x *finder) certificate(key string, m monitor.Machine, expiries monitor.Expiries) {
	at, known := expiries[m]
	if !known || at.Sub(x.Now) >= monitor.CertificateNotice {
		return
	}
	machine := fmt.Sprintf("%s %s", m.Role, m.Name)
	x.add(key+aspect+"certificate", Problem{Health: Failing, Rank: rankFailing, Title: "The certificate of " + machine + " " + x.expires(at),
		Why:  "It should have been renewed automatically, and the machine's log says why it was not. A machine whose certificate has expired must join again.",
		Look: x.command("cert list"), subject: machine, sort: "certificates were not renewed"})
}

// authority adds the problem of a CA that expires soon.
func (x *finder) authority() {
	if at := x.Status.CAExpires; !at.IsZero() && at.Sub(x.Now) < monitor.CANotice {
		x.add("ca", Problem{Health: Failing, Rank: rankWaits, Title: "The certificate of the cluster's CA " + x.expires(at),
			Why: "Masters, nodes and clients cannot connect after it has expired. Rotate the CA before then."})
	}
}

// expires returns "expires on DATE", or "expired on DATE".
func (x *finder) expires(at time.Time) string {
	verb := "expires"
	if at.Before(x.Now) {
		verb = "expired"
	}
	return verb + " on " + at.Local().Format("2 Jan 2006")
}
