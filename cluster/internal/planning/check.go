package planning

import (
	"fmt"
	"slices"

	"github.com/berthdev/berth/cluster/internal/brief"
	"github.com/berthdev/berth/cluster/internal/caller"
	"github.com/berthdev/berth/cluster/internal/edit"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
)

// checkRequest refuses a request that is not valid, and decrypts its encrypted values.
func (s *Service) checkRequest(req *plan.Request) error {
	if err := req.Check(); err != nil {
		return err
	}
	if err := s.decryptRequest(req); err != nil {
		return err
	}
	for _, d := range req.Desires() {
		if err := s.Each(len(d.Objects), func(i int) error { return declarable(d.Stack, &d.Objects[i]) }); err != nil {
			return err
		}
	}
	for _, d := range req.Configured() {
		s.Compared(secretKeys(d))
	}
	return nil
}

// declarable refuses an object that no configuration can declare, or that is not valid. One without a
// stack is declared here.
func declarable(stack string, o *plan.Object) error {
	if o.Current != nil {
		return nil
	}
	if o.Object == nil {
		return &object.Error{Code: object.CodeInvalid, Message: "the request has an object that is null"}
	}
	if info, ok := object.Info(o.Object.Ref().Kind); !ok || !info.Declared {
		return object.Errorf(object.CodeInvalid, o.Object.Ref(), "a %s cannot be declared", o.Object.Ref().Kind)
	}
	switch m := o.Object.Head(); {
	case m.Stack == "":
		o.Object = plan.Declare(o.Object, stack, o.Address, o.DependsOn)
	case m.Stack != stack:
		return object.Errorf(object.CodeInvalid, o.Object.Ref(), "it is declared for the stack %s in a request for the stack %s", brief.Quote(m.Stack), stack)
	case !m.Instance.IsZero():
		return object.Errorf(object.CodeInvalid, o.Object.Ref(), "only a resource type can make objects of %s", m.Instance)
	case !m.Owner.IsZero():
		return object.Errorf(object.CodeInvalid, o.Object.Ref(), "it belongs to %s, whose controller makes it, and cannot be declared", m.Owner)
	}
	return edit.Validate(o.Object)
}

// secretKeys returns the keys of all secret values in a desired state.
func secretKeys(d *plan.Desired) (keys []object.SecretAt) {
	for i := range d.Objects {
		if secret, ok := d.Objects[i].Object.(object.Confidential); ok {
			for key := range secret.SensitiveValues() {
				keys = append(keys, object.SecretAt{Ref: secret.Ref(), Key: key})
			}
		}
	}
	return keys
}

// checkPlan refuses plans that Berth itself would never make. valid has objects that have been
// checked already.
func (s *Service) checkPlan(p *object.Plan, valid map[object.Ref]object.Object) error {
	if !object.ReadsPlanFormat(p.Format) {
		e := object.Errorf(object.CodeInvalid, object.Ref{}, "the plan has format %q, but these masters read formats up to 1.%d", brief.Quote(p.Format), object.Format-1)
		e.Hint = "Plan again with a berth of the masters' version."
		return e
	}
	if err := p.CheckPins(); err != nil {
		return err
	}
	if p.Restore != nil {
		if err := s.checkRestore(p); err != nil {
			return err
		}
	}
	if p.Several() {
		if p.Operation != nil || p.Restore != nil && len(p.Then) > 0 {
			return &object.Error{Code: object.CodeInvalid, Message: "a plan is of several stacks for one reason only: restore or then"}
		}
		if err := checkParts(p); err != nil {
			return err
		}
	}
	if p.Operation != nil {
		if p.Stack != "" || p.Restore != nil || len(p.Changes) > 0 || len(p.Outputs) > 0 || len(p.OutputChanges) > 0 {
			return &object.Error{Code: object.CodeInvalid, Message: "a plan of an operation has no stack, changes or outputs", Hint: "Plan them separately."}
		}
		return checkWeights(p.Operation)
	}
	if p.Cause == object.CauseWrite {
		return &object.Error{Code: object.CodeInvalid, Message: "the cause of a plan cannot be " + p.Cause}
	}
	if p.Stack == "" && p.Restore == nil {
		return &object.Error{Code: object.CodeInvalid, Message: "the plan names no stack"}
	}
	if p.Stack != "" && !object.IsName(p.Stack) {
		return &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("stack: %q is not a name", brief.Quote(p.Stack)), Hint: "Use lower-case letters, digits and hyphens, begin and end with a letter or digit, and use at most 63 characters."}
	}
	seen := make(map[object.Ref]bool, len(p.Changes))
	for i := range p.Changes {
		c := &p.Changes[i]
		if seen[c.Ref] {
			return object.Errorf(object.CodeInvalid, c.Ref, "the plan changes it twice")
		}
		seen[c.Ref] = true
		if c.Moved() {
			if c.From.Kind.Base() != c.Ref.Kind.Base() || c.From.Namespace != c.Ref.Namespace || seen[c.From] || c.Before.IsZero() || c.After.IsZero() {
				return object.Errorf(object.CodeInvalid, c.Ref, "cannot have been %s before", c.From)
			}
			seen[c.From] = true
		}
		for _, side := range []object.Any{c.Before, c.After} {
			if !side.IsZero() && side.Ref() != c.Ref {
				return object.Errorf(object.CodeInvalid, c.Ref, "the plan has another object for it: %s", side.Ref())
			}
		}
		if c.After.IsZero() {
			continue
		}
		if info, ok := object.Info(c.Ref.Kind); !ok || !info.Declared {
			return object.Errorf(object.CodeInvalid, c.Ref, "a %s cannot be declared", c.Ref.Kind)
		}
	}
	return s.Each(len(p.Changes), func(i int) error {
		if after := p.Changes[i].After; !after.IsZero() && after.Object != valid[p.Changes[i].Ref] {
			return edit.Validate(after.Object)
		}
		return nil
	})
}

// checkWeights validates the weights of the scheduler that an operation compares.
func checkWeights(o *object.Operation) error {
	if o.Scheduling == nil || o.Name != object.OperationScheduling {
		return nil
	}
	asked := &object.Scheduling{Meta: object.Meta{Kind: object.KindScheduling, Name: object.DefaultScheduling}, Spec: *o.Scheduling}
	if len(o.Scheduling.Namespaces) > 0 {
		asked.Name = "asked"
	}
	return edit.Validate(asked)
}

// checkParts refuses a plan of several stacks that names one twice, or changes objects of others.
func checkParts(p *object.Plan) error {
	var names []string
	for _, stack := range p.Stacks() {
		if !object.IsName(stack) || slices.Contains(names, stack) {
			return object.Errorf(object.CodeInvalid, object.Ref{}, "the plan has the stack %q twice, or that is not a name", brief.Quote(stack))
		}
		names = append(names, stack)
	}
	for i := range p.Changes {
		c := &p.Changes[i]
		if !slices.Contains(names, c.Stack()) {
			return object.Errorf(object.CodeInvalid, c.Ref, "the plan changes it, but not its stack %q", c.Stack())
		}
	}
	return nil
}

// checkRestore refuses a plan that does not restore stacks of this cluster.
func (s *Service) checkRestore(p *object.Plan) error {
	if own, from := s.Keys.Cluster(), p.Restore.Snapshot.Cluster; from != own {
		e := object.Errorf(object.CodeInvalid, object.Ref{}, "the snapshot is of cluster %q, but this is cluster %s", brief.Quote(from), own)
		e.Hint = "Secrets in it could not be opened here, and its addresses are another network's. Take a snapshot of this cluster, or check the context."
		return e
	}
	if p.Stack != "" || len(p.Outputs) > 0 || len(p.OutputChanges) > 0 {
		return &object.Error{Code: object.CodeInvalid, Message: "a plan that restores has its stacks and their outputs under restore, and none besides"}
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

// mayEvaluate refuses a desired state with resource types or instances that the author of a request may
// not read. sent is false if the request does not name them, and then the error does not either.
func mayEvaluate(r caller.Reader, d *plan.Desired, sent bool) error {
	asked := map[object.Ref]bool{}
	for i := range d.Objects {
		ref := d.Objects[i].Object.Ref()
		in := object.Ref{Kind: ref.Kind, Namespace: ref.Namespace}
		if r.May.All() || asked[in] || ref.Kind.Type() == "" && (ref.Kind != object.KindResourceType || !sent) {
			continue
		}
		asked[in] = true
		err := r.May.Refuse(r.May.Read(ref))
		if err != nil && !sent {
			return &object.Error{Code: object.CodeForbidden, Message: "not allowed: the plan changes a resource type, and with it stacks that you may not read",
				Hint: `That needs a grant for the kind resource_type in the namespaces "*".`}
		}
		if err != nil {
			return err
		}
	}
	return nil
}
