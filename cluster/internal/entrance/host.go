package entrance

import (
	"reflect"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/seal"
	"github.com/berthdev/berth/cluster/state"
)

// keptUnused is how long a host keeps its certificates without an ingress, for a revert or a rollback.
const keptUnused = 7 * 24 * time.Hour

// Cluster is the state on which the leader decides.
type Cluster struct {
	State  *state.Snapshot
	Keys   *seal.Keyring
	Format int // that all masters know
	Now    time.Time
}

// recordsHosts reports whether the masters can store host records, and the fields that came with them.
func (x Cluster) recordsHosts() bool { return x.Format >= object.KindHostRecord.Since() }

// reveal returns a stored key pair. A key that cannot be decrypted counts as missing, so that it is replaced.
func (x Cluster) reveal(of object.Ref, chain string, key object.Sensitive) object.KeyPair {
	plain, err := x.Keys.Reveal(of, object.TLSKey, key)
	if err != nil {
		return object.KeyPair{}
	}
	return object.KeyPair{Chain: chain, Key: plain}
}

// ingressesOf returns the ingresses of a host in the order of their precedence.
func (x Cluster) ingressesOf(host string) (out []*object.Ingress) {
	for in := range state.All[*object.Ingress](x.State, object.KindIngress) {
		if in.Spec.Host == host {
			out = append(out, in)
		}
	}
	slices.SortFunc(out, object.CompareIngresses)
	return out
}

// historyOf returns what is known about a host, given its first ingress. A stack does not inherit what another has left.
func (x Cluster) historyOf(first *object.Ingress) object.HostRecordSpec {
	r, ok := state.Find[*object.HostRecord](x.State, object.HostRecordRef(first.Spec.Host))
	if ok && (r.Spec.Unused.IsZero() || r.Spec.Stack == first.Stack) {
		return r.Spec
	}
	return object.HostRecordSpec{Host: first.Spec.Host, Epoch: first.Created}
}

// widerRecord returns the record of the wildcard or default host that would serve an ingress's host without it, if
// the same stack has it.
func (x Cluster) widerRecord(in *object.Ingress) (*object.HostRecord, bool) {
	for _, host := range []string{wildcardOf(in.Spec.Host), ""} {
		r, ok := state.Find[*object.HostRecord](x.State, object.HostRecordRef(host))
		if ok && r.Spec.Unused.IsZero() && host != in.Spec.Host {
			return r, r.Spec.Stack == in.Stack
		}
	}
	return nil, false
}

// servedPlain reports whether an ingress, or one that it replaces, has answered plain HTTP for its host until now.
func (x Cluster) servedPlain(in *object.Ingress, history object.HostRecordSpec) bool {
	wasPlain := func(p object.IngressPath) bool { return slices.Contains(history.PlainPaths, p.CanonicalPath()) }
	if slices.Contains(history.PlainIngresses, in.Ref()) || slices.ContainsFunc(in.Spec.Paths, wasPlain) {
		return true
	}
	wider, ok := x.widerRecord(in)
	if !ok || in.Status.Certificate.Source != "" { // it has had TLS before
		return false
	}
	if slices.Contains(wider.Spec.PlainIngresses, in.Ref()) {
		return true
	}
	rev, ok := x.State.NewestRevision(in.Stack)
	return ok && slices.ContainsFunc(rev.Spec.Changes, func(c object.RevisionChange) bool {
		old, ok := c.Before.Object.(*object.Ingress)
		replaced := ok && c.Op == object.OpDelete && sharesService(old, in)
		return replaced && slices.Contains(wider.Spec.PlainIngresses, c.Ref)
	})
}

func sharesService(a, b *object.Ingress) bool {
	return slices.ContainsFunc(a.Destinations(), func(d object.Destination) bool {
		return slices.ContainsFunc(b.Destinations(), func(e object.Destination) bool { return d.Service == e.Service })
	})
}

// host is the decision about how the ingresses of one host are served.
type host struct {
	history     object.HostRecordSpec
	certificate object.IngressCertificate
	working     object.KeyPair    // its own certificate if that is valid, else the former one
	plain       []*object.Ingress // that answer plain HTTP
}

// examine decides how a host is served, given its ingresses and those of its wildcard in the order of their precedence.
func (x Cluster) examine(ingresses, wildcards []*object.Ingress) host {
	h := host{history: x.historyOf(ingresses[0])}
	former := x.reveal(object.HostRecordRef(h.history.Host), h.history.Chain, h.history.Key)
	if wider, ok := x.widerRecord(ingresses[0]); ok && former.Chain == "" {
		former = x.reveal(wider.Ref(), wider.Spec.Chain, wider.Spec.Key)
	}
	own := x.borrow(x.sourceOfHost(ingresses, former), wildcards, former)
	h.certificate = own.status
	if own.valid {
		h.working = own.pair
	} else if leaf, err := firstCertificate(former.Chain); err == nil && x.Now.Before(leaf.NotAfter) {
		h.working = former
		h.certificate.Serial, h.certificate.Former = "", object.Digest(former.Chain)
		h.certificate.Expires, h.certificate.Expiring = leaf.NotAfter.UTC(), isExpiring(leaf, x.Now)
	}
	for _, in := range ingresses {
		redirects := in.Spec.TLS != nil && in.Spec.TLS.Redirect
		if !redirects || !own.valid && x.servedPlain(in, h.history) {
			h.plain = append(h.plain, in)
		}
	}
	return h
}

// statusOf returns the status of the certificate for one of the host's ingresses.
func (h host) statusOf(in *object.Ingress) object.IngressCertificate {
	if in.Spec.TLS == nil {
		return object.IngressCertificate{}
	}
	status := h.certificate
	status.Plain = in.Spec.TLS.Redirect && slices.Contains(h.plain, in)
	return status
}

// record adds the write of a host's record to a changeset, if it has changed.
func (x Cluster) record(c *object.Changeset, h host, stack string) (err error) {
	ref := object.HostRecordRef(h.history.Host)
	spec := object.HostRecordSpec{Host: h.history.Host, Epoch: h.history.Epoch, Stack: stack, Chain: h.working.Chain}
	for _, in := range h.plain {
		spec.PlainIngresses = append(spec.PlainIngresses, in.Ref())
		for _, p := range in.Spec.Paths {
			spec.PlainPaths = append(spec.PlainPaths, p.CanonicalPath())
		}
	}
	if spec.Chain != "" {
		spec.Key = h.history.Key
		if h.working != x.reveal(ref, h.history.Chain, h.history.Key) {
			if spec.Key, err = x.Keys.Seal(ref, object.TLSKey, h.working.Key); err != nil {
				return err
			}
		}
	}
	if was, ok := state.Find[*object.HostRecord](x.State, ref); !ok {
		c.Create(&object.HostRecord{Meta: object.Meta{Kind: ref.Kind, Name: ref.Name}, Spec: spec})
	} else if !reflect.DeepEqual(was.Spec, spec) {
		c.Update(was, &object.HostRecord{Meta: was.Meta, Spec: spec})
	}
	return nil
}

// retire deletes the record of a host without ingresses, unless its stack may still go back. It reports whether the record stays.
func (x Cluster) retire(c *object.Changeset, r *object.HostRecord) bool {
	stack, ok := state.Find[*object.Stack](x.State, object.Ref{Kind: object.KindStack, Name: r.Spec.Stack})
	overdue := !r.Spec.Unused.IsZero() && x.Now.Sub(r.Spec.Unused) > keptUnused
	if !ok || stack.IsDestroyed() || overdue {
		c.Delete(r)
		return false
	}
	if r.Spec.Unused.IsZero() {
		next := *r
		next.Spec.Unused = x.Now
		c.Update(r, &next)
	}
	return true
}

// Former returns the certificate that serves until an ingress has its own, or zero.
func (x Cluster) Former(in *object.Ingress) object.PlainSecret {
	r, ok := state.Find[*object.HostRecord](x.State, object.HostRecordRef(in.Spec.Host))
	if !ok || in.Status.Certificate.Former == "" {
		return object.PlainSecret{}
	}
	pair := x.reveal(r.Ref(), r.Spec.Chain, r.Spec.Key)
	return object.PlainSecret{Digest: object.Digest(pair.Chain), Data: map[string]string{object.TLSCertificate: pair.Chain, object.TLSKey: pair.Key}}
}
