package admission

import (
	"iter"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// ServiceAliases refuses an alias that is the name or an alias of another service in its namespace.
func ServiceAliases(w *Write) error {
	written, aliased := map[object.Ref]bool{}, false
	for o := range w.Written() {
		if s, ok := o.(*object.Service); ok {
			written[s.Ref()], aliased = true, aliased || len(s.Spec.Aliases) > 0
		}
	}
	if len(written) == 0 {
		return nil
	}
	if aliased {
		w.expectKind(object.KindService, object.Ref{})
		w.expectKind(object.KindRevision, object.Ref{})
	}
	services := as[*object.Service](slices.Collect(w.upcoming(object.KindService)))
	return refuseConflicts(object.AliasConflicts(services, func(r object.Ref) bool { return written[r] }))
}

// IngressPorts refuses a second use of a port of a node.
func IngressPorts(w *Write) error {
	changed, forwards := map[object.Ref]bool{}, false
	for _, x := range w.Changes {
		if x.Written && object.ClaimsNodePorts(x.Before, x.After) {
			changed[x.Ref], forwards = true, forwards || x.Ref.Kind == object.KindIngress && len(object.NodePorts(x.After)) > 0
		}
	}
	if len(changed) == 0 {
		return nil
	}
	if forwards {
		for _, k := range []object.Kind{object.KindIngress, object.KindService, object.KindRevision} {
			w.expectKind(k, object.Ref{})
		}
	}
	return refuseConflicts(object.IngressPortConflicts(w.upcoming, func(r object.Ref) bool { return changed[r] }))
}

// NodePortQuota refuses node ports beyond the quota of their namespace.
func NodePortQuota(w *Write) error {
	before, checked := func(k object.Kind) iter.Seq[object.Object] { return w.v.List(k) }, map[string]bool{}
	for _, x := range w.Changes {
		if !x.Written || object.CountNodePorts(x.After) == 0 || checked[x.Ref.Namespace] {
			continue
		}
		checked[x.Ref.Namespace] = true
		ref := object.Ref{Kind: object.KindNamespace, Name: x.Ref.Namespace}
		limit, _ := w.v.Get(ref)
		if written := w.byRef[ref]; written != nil {
			limit = written.After
		}
		ns, _ := limit.(*object.Namespace)
		after := func(k object.Kind) iter.Seq[object.Object] { return slices.Values(w.eventually(k)) }
		if why := object.NodePortExcess(ns, before, after); why != "" {
			return refuse(object.CodeUnplaceable, x.Ref, why, object.NodePortAdvice)
		}
	}
	return nil
}

// upcoming yields the same objects as eventually, and pods with their templates. It skips the existing pods and sets of workloads.
// It adds no expectations, so that the many writes which claim nothing unusual do not conflict with each other.
func (w *Write) upcoming(k object.Kind) iter.Seq[object.Object] {
	return func(yield func(object.Object) bool) {
		for o := range w.v.List(k) {
			if o.Head().Owner.Kind.Owns() != k && w.byRef[o.Ref()] == nil && !yield(w.v.WithTemplate(o)) {
				return
			}
		}
		for _, x := range w.Changes {
			if x.Ref.Kind == k && x.After != nil && !yield(x.After) {
				return
			}
		}
		for c := range w.outstanding(k) {
			if !c.After.IsZero() && !yield(c.After.Object) {
				return
			}
		}
	}
}

// refuseConflicts returns an error for the first conflict, or nil.
func refuseConflicts(found []object.Conflict) error {
	if len(found) == 0 {
		return nil
	}
	return refuse(object.CodeInvalid, found[0].Ref, strings.ToLower(found[0].Summary), found[0].Detail)
}
