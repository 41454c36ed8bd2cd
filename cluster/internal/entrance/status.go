package entrance

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/internal/brief"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/seal"
	"github.com/berthdev/berth/cluster/state"
)

const (
	// A certificate is expiring in the last sixth of its lifetime, but for at most expiryNotice.
	expiryNotice = 14 * 24 * time.Hour
	// mostNodes limits the nodes in the status of an ingress, which every node of the cluster receives.
	mostNodes = 16
	// mostChanges keeps a changeset small. Its events cause the next one.
	mostChanges = 256
)

// Concerns reports whether an event may change the result of Reconcile.
func Concerns(e state.Event) bool {
	switch e.Ref.Kind {
	case object.KindIngress, object.KindACMECertificate: // a change of its secret changes the status of an ingress
		return true
	case object.KindNode:
		return entryOf(e.Before) != entryOf(e.After)
	}
	return false
}

// Reconcile returns the changes that update the certificates and nodes in the status of ingresses, and that
// delete unused certificates.
func Reconcile(v *state.Snapshot, keys *seal.Keyring, now time.Time) object.Changeset {
	c := object.Changeset{Author: "master", Reason: "the certificates and nodes of ingresses", Time: now}
	nodes, used := ingressNodes(v), map[object.Ref]bool{}
	byHost := map[string]object.IngressCertificate{} // the first ingress of a host provides its certificate
	for _, in := range slices.SortedFunc(state.All[*object.Ingress](v, object.KindIngress), object.CompareIngresses) {
		used[recordOf(in)] = true
		status := in.Status
		status.Nodes, status.Certificate = nodes, object.IngressCertificate{}
		if in.Spec.TLS != nil {
			var shared bool
			if status.Certificate, shared = byHost[in.Spec.Host]; !shared {
				status.Certificate = certificateOf(v, keys, in, now)
			}
			if status.Certificate.Serial != "" || in.Spec.TLS.ACME != nil {
				byHost[in.Spec.Host] = status.Certificate
			}
		}
		if len(c.Changes) < mostChanges && object.Digest(status) != object.Digest(in.Status) {
			c.SetStatus(in, &status)
			recordEvents(v, &c, in, status.Certificate)
		}
	}
	for o := range v.List(object.KindACMECertificate) {
		if !used[o.Ref()] {
			c.Delete(o)
		}
	}
	return c
}

// entryOf describes an ingress node. It returns zero for anything else.
func entryOf(o object.Object) object.IngressNode {
	n, ok := o.(*object.Node)
	if !ok || !n.ServesIngress() {
		return object.IngressNode{}
	}
	host, _, _ := net.SplitHostPort(n.Status.Address) // empty until the node has reported
	return object.IngressNode{Name: n.Name, Address: host, Condition: n.Status.Condition}
}

func ingressNodes(v *state.Snapshot) []object.IngressNode {
	var ready, others []object.IngressNode
	for o := range v.List(object.KindNode) {
		if n := entryOf(o); n.Condition == object.NodeReady {
			ready = append(ready, n)
		} else if n.Name != "" {
			others = append(others, n)
		}
	}
	all := slices.Concat(others, ready)
	return all[:min(len(all), mostNodes)]
}

// certificateOf describes the certificate of an ingress that has a tls block.
func certificateOf(v *state.Snapshot, keys *seal.Keyring, in *object.Ingress, now time.Time) (out object.IngressCertificate) {
	var leaf *x509.Certificate
	if record, ok := state.Find[*object.ACMECertificate](v, recordOf(in)); ok {
		leaf, _ = firstCertificate(record.Spec.Chain) // nil before the first order has succeeded
		out.Failure = record.Spec.Order.Failure
	}
	// The ingress controller reports missing secrets and keys.
	ref := object.Ref{Kind: object.KindSecret, Namespace: in.Namespace, Name: in.Spec.TLS.Secret}
	if secret, ok := state.Find[*object.Secret](v, ref); ok && object.LacksText(secret, object.TLSCertificate) == "" {
		chain, err := keys.Reveal(ref, object.TLSCertificate, secret.Spec.Data[object.TLSCertificate])
		if err == nil {
			leaf, err = firstCertificate(chain)
		}
		if err != nil { // its text might quote the secret
			out.Failure = fmt.Sprintf("secret %s has no readable certificate in PEM format", ref.Name)
		}
	}
	if leaf != nil {
		out.Serial, out.Expires = brief.Cut(leaf.SerialNumber.Text(16), 64), leaf.NotAfter.UTC()
		out.Expiring = leaf.NotAfter.Sub(now) < min(expiryNotice, leaf.NotAfter.Sub(leaf.NotBefore)/6)
	}
	return out
}

func firstCertificate(chain string) (*x509.Certificate, error) {
	for block, rest := pem.Decode([]byte(chain)); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			return x509.ParseCertificate(block.Bytes)
		}
	}
	return nil, errors.New("no certificate")
}

// recordEvents adds the events for the new state of an ingress's certificate.
func recordEvents(v *state.Snapshot, c *object.Changeset, in *object.Ingress, is object.IngressCertificate) {
	record := func(level, reason, text string) {
		state.Tell(v, c, in.Ref(), object.EventSpec{Level: level, Reason: reason, Message: "the certificate for " + in.Spec.Host + " " + text, Source: c.Author, Last: c.Time})
	}
	was := in.Status.Certificate
	switch {
	case is.Failure == "" || is.Failure == was.Failure:
	case is.Serial == "":
		record("warning", "certificate_failed", "cannot be obtained: "+is.Failure)
	default:
		record("warning", "certificate_failed", "cannot be renewed: "+is.Failure)
	}
	switch replaced := is.Serial != was.Serial; {
	case is.Expiring && (replaced || !was.Expiring):
		record("warning", "certificate_expiring", "is valid only until "+brief.Time(is.Expires))
	case replaced && is.Serial != "" && in.Spec.TLS.ACME != nil:
		record("info", "certificate_issued", "is valid until "+brief.Time(is.Expires))
	}
}
