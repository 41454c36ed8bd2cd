package api

import (
	"errors"
	"fmt"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner"
)

// expander returns what expands instances of resource types in a snapshot. given has the plain texts
// that came with the request, by digest.
func (s *Server) expander(v *state.Snapshot, declared map[string]*object.ResourceType, given map[string]string) *planner.Expander {
	return &planner.Expander{Types: s.Types, Each: s.Each, Declared: declared, Reveal: func(in *object.Instance, name string, x object.Sensitive) (string, error) {
		if text, ok := x.Reveal(); ok {
			return text, nil
		}
		if text, ok := given[x.Digest]; ok {
			return text, nil
		}
		if len(x.Sealed) == 0 {
			if now, ok := state.Find[*object.Instance](v, in.Ref()); ok {
				if have, _ := now.SensitiveValue(name); have.Same(x) {
					x = have
				}
			}
		}
		if len(x.Sealed) == 0 {
			x, _ = formerValue(v, in.Stack, in.Ref(), name, x.Digest)
		}
		if len(x.Sealed) == 0 {
			e := object.Errorf(object.CodeInvalid, in.Ref(), "the value of the variable %s is not known any more", name)
			e.Hint = "Apply its configuration, which has the value."
			return "", e
		}
		return s.Keys.Reveal(in.Ref(), name, x)
	}}
}

// expand adds to a desired state what its instances of resource types make.
func (s *Server) expand(v *state.Snapshot, d *plan.Desired, declared map[string]*object.ResourceType) error {
	sent := len(d.Objects)
	found, err := s.expander(v, declared, nil).Expand(v, d)
	if err != nil {
		return err
	}
	if found.HasErrors() {
		return &object.Error{Code: object.CodeInvalid, Message: "an instance of a resource type cannot be made", Diagnostics: found}
	}
	for i := sent; i < len(d.Objects); i++ {
		if x, ok := d.Objects[i].Object.(object.Confidential); ok {
			d.Objects[i].Object = x.ReplaceSensitive(s.withDigest)
		}
	}
	return nil
}

// withDigest adds the digest to a plain value.
func (s *Server) withDigest(_ string, v object.Sensitive) object.Sensitive {
	if text, ok := v.Reveal(); ok {
		return v.WithDigest(s.Keys.Digest(text))
	}
	return v
}

// planStack returns the plan for a desired state. If it changes resource types, the plan is also one
// of the stacks with their instances.
func (s *Server) planStack(r reader, d *plan.Desired, diff func(*state.Snapshot, plan.Desired) (object.Plan, object.Diagnostics)) (object.Plan, object.Diagnostics, error) {
	types := planner.TypesOf([]*plan.Desired{d})
	if err := s.checkTypes(types); err != nil {
		return object.Plan{}, nil, err
	}
	if err := s.expand(r.v, d, types); err != nil {
		return object.Plan{}, nil, err
	}
	v, err := s.visible(r, d)
	if err != nil {
		return object.Plan{}, nil, err
	}
	p, found := diff(v, *d)
	origin := planner.CheckOrigin(v, d, &p)
	if origin.HasErrors() { // other mistakes may only follow from this one
		return p, origin, nil
	}
	p.Warnings = append(p.Warnings, origin...)
	var others []object.Plan
	for _, other := range planner.Elsewhere(r.v, d) {
		if err := s.expand(r.v, &other, types); err != nil {
			return p, nil, unfit(err, other.Stack)
		}
		other.Version, other.OnFailure = s.Version, d.OnFailure
		changed, more := planner.Diff(r.v, other)
		changed.Warnings = append(changed.Warnings, planner.StaleOutputs(r.v, &changed)...)
		others, found = append(others, changed), append(found, more...)
	}
	return planner.Join(p, others), found, nil
}

// unfit adds to the mistakes of a stack's instances that a new version of their type causes them.
func unfit(err error, stack string) error {
	if e := new(object.Error); errors.As(err, &e) {
		e.Message = "the new version of a resource type does not fit its instances"
		for i := range e.Diagnostics {
			x := &e.Diagnostics[i]
			x.Detail = fmt.Sprintf("%s of the stack %s no longer fits its type. %s Give new variables a default and keep those that instances set, or make a type of another name.", x.Address, stack, x.Detail)
			x.Address, x.Range = "", nil
		}
	}
	return err
}

// checkTypes returns an error with all mistakes in the modules of resource types.
func (s *Server) checkTypes(types map[string]*object.ResourceType) error {
	var found object.Diagnostics
	for _, t := range types {
		wrong := s.Types.Check(t)
		for i := range wrong {
			wrong[i].Address = t.DeclaredAt()
		}
		found = append(found, wrong...)
	}
	if found.Sort(); found.HasErrors() {
		return &object.Error{Code: object.CodeInvalid, Message: "a resource type has mistakes", Diagnostics: found}
	}
	return nil
}

// withoutTypes refuses a plan by a client that changes resource types, their instances or what these
// make: only the masters make such objects. Older clients do not know which they are.
func withoutTypes(v *state.Snapshot, p *object.Plan) error {
	for i := range p.Changes {
		c := &p.Changes[i]
		now, exists := v.Get(c.Ref)
		made := exists && !now.Head().Instance.IsZero() || !c.After.IsZero() && !c.After.Head().Instance.IsZero()
		if made || c.Ref.Kind == object.KindResourceType || c.Ref.Kind.Type() != "" {
			e := object.Errorf(object.CodeInvalid, c.Ref, "the masters plan resource types and their instances themselves")
			e.Hint = "Plan with a berth of the masters' version, or by POST /v1/plans."
			return e
		}
	}
	return nil
}

// madeValues returns the plain texts of the secrets that resource types make in a plan, by digest.
func (s *Server) madeValues(v *state.Snapshot, req *object.ApplyRequest) (map[string]string, error) {
	after, types := map[object.Ref]*object.Instance{}, map[string]*object.ResourceType{}
	instances := map[object.Ref]bool{} // that make secrets
	for i := range req.Plan.Changes {
		switch x := req.Plan.Changes[i].After.Object.(type) {
		case *object.ResourceType:
			types[x.Name] = x
		case *object.Instance:
			after[x.Ref()] = x
		case *object.Secret:
			instances[x.Instance] = true
		}
	}
	out, e := map[string]string{}, s.expander(v, types, req.Secrets)
	delete(instances, object.Ref{}) // of secrets that configurations declare
	for r := range instances {
		in := after[r]
		if in == nil {
			in, _ = state.Find[*object.Instance](v, r)
		}
		if in == nil {
			continue // the plan is stale
		}
		t := types[r.Kind.Type()]
		if t == nil {
			t, _ = state.Find[*object.ResourceType](v, in.TypeRef())
		}
		if t == nil {
			continue
		}
		x, _, err := e.Made(t, in)
		if err != nil {
			return nil, err
		}
		for _, o := range x.Objects {
			if secret, ok := o.Object.(*object.Secret); ok {
				for _, value := range secret.SensitiveValues() {
					if text, ok := value.Reveal(); ok {
						out[s.Keys.Digest(text)] = text
					}
				}
			}
		}
	}
	return out, nil
}
