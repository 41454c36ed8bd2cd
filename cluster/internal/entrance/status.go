package entrance

import (
	"cmp"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"maps"
	"net"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/internal/brief"
	"github.com/berthdev/berth/cluster/object"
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
	case object.KindIngress, object.KindACMECertificate, object.KindHostRecord: // a change of its secret changes the status of an ingress
		return true
	case object.KindStack:
		stack, exists := e.After.(*object.Stack)
		return !exists || stack.IsDestroyed()
	case object.KindNode:
		return entryOf(e.Before) != entryOf(e.After)
	}
	return false
}

// Reconcile returns the changes that update the records of hosts and the status of ingresses, and that delete
// unused certificates.
func (x Cluster) Reconcile() (object.Changeset, error) {
	c := object.Changeset{Author: "master", Reason: "the certificates and nodes of ingresses", Time: x.Now}
	nodes, used := ingressNodes(x.State), map[object.Ref]bool{}
	byHost := map[string][]*object.Ingress{}
	for _, in := range slices.SortedFunc(state.All[*object.Ingress](x.State, object.KindIngress), object.CompareIngresses) {
		used[recordOf(in)] = true
		byHost[in.Spec.Host] = append(byHost[in.Spec.Host], in)
	}
	// The default host and wildcards come last, because other hosts may still have to inherit from their records.
	for _, name := range slices.Backward(slices.Sorted(maps.Keys(byHost))) {
		ingresses := byHost[name]
		h := x.examine(ingresses, byHost[wildcardOf(name)])
		if x.recordsHosts() {
			if err := x.record(&c, h, ingresses[0].Stack); err != nil {
				return c, err
			}
		}
		for _, in := range ingresses {
			status := in.Status
			status.Nodes, status.Certificate = nodes, h.statusOf(in)
			if object.Digest(status) != object.Digest(in.Status) {
				c.SetStatus(in, &status)
				recordEvents(x.State, &c, in, status.Certificate)
			}
			if len(c.Changes) >= mostChanges {
				return c, nil
			}
		}
	}
	kept := map[string]bool{}
	for r := range state.All[*object.HostRecord](x.State, object.KindHostRecord) {
		kept[r.Spec.Host] = len(byHost[r.Spec.Host]) > 0 || x.retire(&c, r)
	}
	for r := range state.All[*object.ACMECertificate](x.State, object.KindACMECertificate) {
		if !used[r.Ref()] && !(kept[r.Spec.Host] && x.helpsRollback(r)) {
			c.Delete(r)
		}
	}
	return c, nil
}

// helpsRollback reports whether a record has a certificate or a pause of the CA that has not expired.
func (x Cluster) helpsRollback(r *object.ACMECertificate) bool {
	leaf, err := firstCertificate(r.Spec.Chain)
	return err == nil && x.Now.Before(leaf.NotAfter) || x.Now.Before(r.Spec.Order.RetryAt)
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
		state.Tell(v, c, in.Ref(), object.EventSpec{Level: level, Reason: reason, Message: "the certificate for " + cmp.Or(in.Spec.Host, "all other hosts") + " " + text, Source: c.Author, Last: c.Time})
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
