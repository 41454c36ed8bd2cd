package planning

import (
	"maps"
	"slices"

	"github.com/berthdev/berth/cluster/internal/edit"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner"
)

// withCurrent returns a plan with the current objects as those before its changes, since plans of planners
// have no digests there.
func withCurrent(v *state.Snapshot, p *object.Plan) *object.Plan {
	full := *p
	full.Changes = append([]object.PlannedChange(nil), p.Changes...)
	for i := range full.Changes {
		c := &full.Changes[i]
		c.Before = object.Any{}
		now := c.Ref
		if c.Moved() {
			now = c.From
		}
		if o, ok := v.Get(now); ok {
			c.Before.Object = v.WithTemplate(o) // the template of a pod may be gone when it has to be restored
		}
	}
	return &full
}

// fillValues completes a plan from the state: with the current objects, and with encrypted values.
func (s *Service) fillValues(v *state.Snapshot, req *object.ApplyRequest, filled map[object.SecretAt]object.Sensitive) (*object.Plan, error) {
	p := &req.Plan
	full := withCurrent(v, p)
	written := map[object.Ref]object.Confidential{}
	for i := range p.Changes {
		if secret, ok := p.Changes[i].After.Object.(object.Confidential); ok {
			written[p.Changes[i].Ref] = secret
		}
	}
	made, err := s.madeValues(v, req)
	if err != nil {
		return nil, err
	}
	if len(made.late) > 0 {
		full.Forecast.Placements, full.Forecast.Order = nil, nil // the names of pods follow from the values that they read
	}
	return full.FillSensitive(v.Get, func(r object.Ref, key string, want object.Sensitive) (object.Sensitive, error) {
		at := object.SecretAt{Ref: r, Key: key}
		if have, ok := filled[at]; ok {
			return have, nil
		}
		if text, late := made.late[at]; late && made.byDigest[want.Digest] == "" {
			return s.Keys.Seal(r, key, text)
		}
		keep := func(sealed object.Sensitive, err error) (object.Sensitive, error) {
			if err != nil {
				return object.Sensitive{}, err
			}
			if sealed.Digest != want.Digest {
				e := object.Errorf(object.CodeStale, r, "the value of key %q is not the one that was planned", key)
				e.Hint = "Plan again with the present variables."
				return object.Sensitive{}, e
			}
			filled[at] = sealed
			return sealed, nil
		}
		text, ok := made.byDigest[want.Digest]
		if !ok {
			text, ok = req.Secrets[want.Digest]
		}
		if want.Encrypted != "" {
			return keep(s.Keys.SealEncrypted(written[r], key))
		}
		if !ok && p.Back() {
			// The configuration of an earlier revision may be gone, but revisions keep the
			// encrypted values.
			for _, stack := range p.Stacks() {
				if former, kept := edit.FormerValue(v, stack, r, key, want.Digest); kept {
					filled[at] = former
					return former, nil
				}
			}
		}
		if !ok && p.Restore != nil {
			var err error
			if text, ok, err = s.decryptFormer(req, at); err != nil {
				return object.Sensitive{}, err
			}
		}
		if !ok || want.Digest == "" {
			e := object.Errorf(object.CodeInvalid, r, "the plan writes key %q, but its value did not come with the plan", key)
			e.Hint = "A plan holds no secrets: apply it in its configuration's directory, with the same variables."
			if p.Restore != nil {
				e.Hint = "A plan holds no secrets: apply it where the snapshot can be read, at " + p.Restore.Snapshot.File + "."
			}
			return object.Sensitive{}, e
		}
		return keep(s.Keys.Seal(r, key, text))
	})
}

// decryptFormer decrypts the value from the snapshot for a key of a secret. Values for other keys,
// or from other masters, cannot be decrypted.
func (s *Service) decryptFormer(req *object.ApplyRequest, at object.SecretAt) (string, bool, error) {
	i := slices.IndexFunc(req.Sealed, func(x object.SealedValue) bool { return x.At == at })
	if i < 0 {
		return "", false, nil
	}
	text, err := s.Keys.RevealSaved(at.Ref, at.Key, req.Sealed[i].Value)
	return text, err == nil, err
}

// movedValues returns the plain texts of the sensitive variables that controllers have written into the
// instances that a plan moves, by digest. They have to be encrypted again for the new names, and no
// configuration has them.
func (s *Service) movedValues(v *state.Snapshot, p *object.Plan) (map[string]string, error) {
	out := map[string]string{}
	for i := range p.Changes {
		was, ok := state.Find[*object.Instance](v, p.Changes[i].From)
		if !ok {
			continue
		}
		for name, sealed := range was.Spec.ControlledSecrets {
			text, err := s.Keys.Reveal(was.Ref(), name, sealed)
			if err != nil {
				return nil, err
			}
			out[sealed.Digest] = text
		}
	}
	return out, nil
}

// madeSecrets are the plain values of the secrets that resource types make in a plan.
type madeSecrets struct {
	byDigest map[string]string
	late     map[object.SecretAt]string // those that the plan could not compute; see planner.Preview
}

// madeValues evaluates the resource types of a plan that is being applied. It returns an error if a new
// version of a type does not make what the plan shows once it has the stored secrets.
func (s *Service) madeValues(v *state.Snapshot, req *object.ApplyRequest) (madeSecrets, error) {
	p, out := &req.Plan, madeSecrets{late: map[object.SecretAt]string{}}
	instances, types := instancesToEvaluate(v, p)
	var err error
	if out.byDigest, err = s.movedValues(v, p); err != nil {
		return out, err
	}
	given := maps.Clone(out.byDigest)
	maps.Copy(given, req.Secrets)
	e := &planner.Expander{Types: s.Types, Each: s.Each, Declared: types, Reveal: edit.Revealer(s.Keys, v, given), Encrypted: p.Encrypted}
	if e.Guarded = p.Target == 0 && p.Release.ReturnsTo == 0; p.Restore == nil {
		e.Sender = p.Stack
	}
	for _, x := range instances {
		t := types[x.Kind.Type()]
		if t == nil {
			t, _ = state.Find[*object.ResourceType](v, x.TypeRef())
		}
		if t == nil || !x.makesSecrets && !e.Withholds(v, t, x.Instance) {
			continue
		}
		if err := s.addMadeValues(v, p, e, t, x.Instance, &out); err != nil {
			return out, err
		}
	}
	return out, nil
}

func (s *Service) addMadeValues(v *state.Snapshot, p *object.Plan, e *planner.Expander, t *object.ResourceType, in *object.Instance, out *madeSecrets) error {
	made, found, err := e.Made(t, in)
	if err != nil {
		return err
	}
	var shown planner.Preview
	if e.Withholds(v, t, in) {
		if shown, _, err = e.Preview(v, t, in); err != nil {
			return err
		}
		if err := shown.Confirm(in, made, found); err != nil && p.Restore == nil { // a restore may have been planned with the secrets
			return err
		}
	}
	for _, o := range made.Objects {
		if secret, ok := o.Object.(*object.Secret); ok {
			for key, value := range secret.SensitiveValues() {
				text, _ := value.Reveal()
				out.byDigest[s.Keys.Digest(text)] = text
				if at := (object.SecretAt{Ref: secret.Ref(), Key: key}); shown.Late[at] || shown.Inserted[at] != "" && shown.Inserted[at] != text {
					out.late[at] = text
				}
			}
		}
	}
	return nil
}

// plannedInstance is an instance as it is after a plan.
type plannedInstance struct {
	*object.Instance
	makesSecrets bool // that the plan writes
}

// instancesToEvaluate returns the instances whose secrets a plan writes or whose types it changes, and
// those types by name.
func instancesToEvaluate(v *state.Snapshot, p *object.Plan) ([]plannedInstance, map[string]*object.ResourceType) {
	after, types, wanted := map[object.Ref]object.Object{}, map[string]*object.ResourceType{}, map[object.Ref]bool{}
	for i := range p.Changes {
		c := &p.Changes[i]
		if c.Ref.Kind.Type() != "" {
			after[c.From], after[c.Ref] = nil, c.After.Object
		}
		switch x := c.After.Object.(type) {
		case *object.ResourceType:
			types[x.Name] = x
		case *object.Secret:
			wanted[x.Instance] = true
		}
	}
	refs := slices.Concat(slices.Collect(maps.Keys(wanted)), slices.Collect(maps.Keys(after)))
	for name := range types {
		for in := range v.List(object.InstanceKind(name)) {
			refs = append(refs, in.Ref())
		}
	}
	slices.SortFunc(refs, object.Ref.Compare)
	var out []plannedInstance
	for _, r := range slices.Compact(refs) {
		o, planned := after[r]
		if !planned {
			o, _ = v.Get(r)
		}
		if in, ok := o.(*object.Instance); ok {
			out = append(out, plannedInstance{in, wanted[r]})
		}
	}
	return out, types
}
