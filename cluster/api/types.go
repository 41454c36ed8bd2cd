package api

import (
	"maps"

	"github.com/berthdev/berth/cluster/object"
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
	out, err := s.movedValues(v, &req.Plan)
	if err != nil {
		return nil, err
	}
	given := maps.Clone(out)
	maps.Copy(given, req.Secrets)
	e := s.expander(v, types, given)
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
