package planning

import (
	"fmt"
	"slices"

	"github.com/berthdev/berth/cluster/internal/brief"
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

// mayUse refuses a request whose configurations claim to read outputs that its author may not see. The plan
// would confirm guesses of their values, and keep their stack from removing them.
func mayUse(r caller.Reader, req *plan.Request) error {
	sent := map[string]bool{}
	for _, d := range req.Configured() {
		sent[d.Stack] = true
	}
	for _, d := range req.Configured() {
		for _, u := range d.Uses {
			s, ok := r.State.Get(object.Ref{Kind: object.KindStack, Name: u.Stack})
			if ok = ok && r.May.Reads(s); ok {
				_, ok = r.May.Trim(s).(*object.Stack).Spec.Outputs[u.Name]
			}
			if !ok && !sent[u.Stack] && !r.May.All() {
				return &object.Error{Code: object.CodeForbidden, Message: fmt.Sprintf("the stack %s has no output %q that you may read", brief.Quote(u.Stack), brief.Quote(u.Name)),
					Hint: "Reading the outputs of a stack needs the right to read all its objects."}
			}
		}
	}
	return nil
}

// dropHiddenOutputs removes the missing outputs of stacks whose outputs the author of a plan may not see. They
// are missing for that author whether they exist or not, and a check would reveal which is the case. A stack
// that does not exist is treated alike, unless the plan creates it.
func dropHiddenOutputs(r caller.Reader, p *object.Plan) {
	stacks := p.Stacks()
	p.MissingOutputs = slices.DeleteFunc(p.MissingOutputs, func(m object.MissingOutput) bool {
		if s, ok := r.State.Get(object.Ref{Kind: object.KindStack, Name: m.Stack}); ok {
			return !r.May.ReadsOutputs(s)
		}
		return !slices.Contains(stacks, m.Stack)
	})
}
