package state

import "github.com/berthdev/berth/cluster/object"

// WorkloadOf returns the object at the top of an object's owners, which is what users declare: the
// deployment of a pod or replica set. An object without an owner is its own.
func (v *Snapshot) WorkloadOf(o object.Object) object.Ref {
	for {
		owner := o.Head().Owner
		if owner.IsZero() {
			return o.Ref()
		}
		up, ok := v.Get(owner)
		if !ok || owner.Kind.Owns() == "" || owner.Kind == o.Ref().Kind {
			return owner
		}
		o = up
	}
}

// NewestRevision returns the newest revision of a stack; false if it has none.
func (v *Snapshot) NewestRevision(stack string) (*object.Revision, bool) {
	s, ok := Find[*object.Stack](v, object.Ref{Kind: object.KindStack, Name: stack})
	if !ok {
		return nil, false
	}
	return Find[*object.Revision](v, object.Ref{Kind: object.KindRevision, Name: object.RevisionName(stack, s.Spec.Revision)})
}
