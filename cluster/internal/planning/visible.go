package planning

import (
	"github.com/berthdev/berth/cluster/internal/caller"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
)

// stackObjects calls f with all objects that a stack declares, the volumes that it has left, and
// the stack itself.
func stackObjects(v *state.Snapshot, stack string, f func(object.Object)) {
	for o := range v.Declared(state.OfStack(stack)) {
		f(o)
	}
	for x := range state.All[*object.PersistentVolume](v, object.KindVolume) {
		if x.Stack == "" && x.Spec.Stack == stack {
			f(x)
		}
	}
	if o, ok := v.Get(object.Ref{Kind: object.KindStack, Name: stack}); ok {
		f(o)
	}
}

// visible returns the state from which plans of stacks are made, without what their author may not
// see, since differences show current values. Administrators see all of it. It returns an error if
// a plan declares or refers to objects that the author may not read.
func visible(r caller.Reader, stacks ...*plan.Desired) (*state.Snapshot, error) {
	if r.May.All() {
		return r.State, nil
	}
	seen := map[object.Ref]bool{}
	var objects []object.Object
	digests := map[object.SecretAt]string{}
	add := func(o object.Object) {
		if seen[o.Ref()] || !r.May.Reads(o) {
			return
		}
		seen[o.Ref()] = true
		shown := r.Present(o)
		if secret, ok := shown.(object.Confidential); ok {
			have := o.(object.Confidential)
			shown = secret.ReplaceSensitive(func(key string, v object.Sensitive) object.Sensitive {
				if was, _ := have.SensitiveValue(key); was.Digest != "" && was.Digest == digests[object.SecretAt{Ref: o.Ref(), Key: key}] {
					return object.Sensitive{Digest: was.Digest} // the client has sent the same value
				}
				return v
			})
		}
		objects = append(objects, shown)
	}
	for _, d := range stacks {
		for j := range d.Objects {
			if secret, ok := d.Objects[j].Object.(object.Confidential); ok {
				for key, v := range secret.SensitiveValues() {
					digests[object.SecretAt{Ref: secret.Ref(), Key: key}] = v.Digest
				}
			}
		}
		asked := map[object.Ref]bool{}
		for i := range d.Objects { // those who may read an instance may read all that it makes
			if m := d.Objects[i].Object.Head(); !m.Instance.IsZero() {
				if o, ok := r.State.Get(m.Ref()); ok {
					add(o)
				}
			}
		}
		for _, ref := range d.Refs() {
			if info, _ := object.Info(ref.Kind); !info.Declared {
				continue
			}
			if in := (object.Ref{Kind: ref.Kind, Namespace: ref.Namespace}); !asked[in] {
				asked[in] = true
				if err := r.May.Refuse(r.May.Read(ref)); err != nil {
					return nil, err
				}
			}
			if o, ok := r.State.Get(ref); ok {
				add(o)
			}
		}
		stackObjects(r.State, d.Stack, add)
		for rev := range r.State.List(object.KindRevision, state.OfStack(d.Stack)) {
			add(rev)
		}
	}
	return state.Load(r.State.Index(), objects).Snapshot(), nil
}
