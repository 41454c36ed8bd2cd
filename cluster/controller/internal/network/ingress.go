package network

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// Ingresses is the controller of ingresses: it writes the current versions of an ingress's secrets
// into its status, and a message about what is missing. Nodes see ingresses and not secrets, so
// this is how a new certificate wakes the nodes that serve it.
type Ingresses struct{}

// Name implements reconcile.Controller.
func (Ingresses) Name() string { return "ingress" }

// Inputs implements reconcile.Controller.
func (Ingresses) Inputs() []reconcile.Input {
	readers := func(reads func(*object.Ingress, object.Ref) bool) func(*state.Snapshot, state.Event) []object.Ref {
		return func(v *state.Snapshot, e state.Event) []object.Ref {
			var keys []object.Ref
			for o := range state.All[*object.Ingress](v, object.KindIngress, state.InNamespace(e.Ref.Namespace)) {
				if reads(o, e.Ref) {
					keys = append(keys, o.Ref())
				}
			}
			return keys
		}
	}
	return []reconcile.Input{
		{Kind: object.KindIngress, Keys: reconcile.OwnKey},
		{Kind: object.KindSecret, Keys: readers(func(o *object.Ingress, r object.Ref) bool { return slices.Contains(o.SecretRefs(), r) })},
		{Kind: object.KindService, Keys: readers(func(o *object.Ingress, r object.Ref) bool {
			return slices.ContainsFunc(o.Destinations(), func(d object.Destination) bool { return d.Service == r })
		})},
	}
}

// Outputs implements reconcile.Controller.
func (Ingresses) Outputs() []object.Kind { return []object.Kind{object.KindIngress} }

// Reconcile implements reconcile.Controller.
func (Ingresses) Reconcile(v *state.Snapshot, key object.Ref, now time.Time) (reconcile.Result, error) {
	w := reconcile.NewWork("ingress", v, now)
	was, ok := state.Find[*object.Ingress](v, key)
	if !ok {
		return w.Finish()
	}
	status := object.IngressStatus{Certificate: was.Status.Certificate, Nodes: was.Status.Nodes, Errors: was.Status.Errors} // the leader writes these
	var lacks []string
	for _, r := range was.SecretRefs() {
		s, ok := state.Find[*object.Secret](v, r)
		if !ok {
			lacks = append(lacks, fmt.Sprintf("secret %s does not exist", r.Name))
			continue
		}
		if status.Secrets == nil {
			status.Secrets = map[string]string{}
		}
		status.Secrets[r.Name] = object.ContentDigest(s)
		if t := was.Spec.TLS; t != nil && t.Secret == r.Name {
			for _, k := range []string{object.TLSCertificate, object.TLSKey} {
				if why := object.LacksText(s, k); why != "" {
					lacks = append(lacks, fmt.Sprintf("secret %s %s", r.Name, why))
				}
			}
		}
	}
	for _, d := range object.CheckDestinations(was, func(r object.Ref) *object.Service {
		s, _ := state.Find[*object.Service](v, r)
		return s
	}) {
		lacks = append(lacks, fmt.Sprintf("%s: %s", d.Path, d.Detail))
	}
	status.Message = strings.Join(lacks, "; ")
	w.SetReason("what ingress %s reads", key.Name)
	reconcile.SetStatus(w, was, &was.Status, &status)
	return w.Finish()
}
