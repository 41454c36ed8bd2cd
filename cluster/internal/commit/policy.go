package commit

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/internal/brief"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// policies returns all policies, ordered by name.
func policies(v *state.Snapshot) []*object.Policy {
	return slices.Collect(state.All[*object.Policy](v, object.KindPolicy))
}

// checkPolicies refuses changes with a policy that does not compile.
func (m *Committer) checkPolicies(changes []object.PlannedChange) error {
	for i := range changes {
		p, ok := changes[i].After.Object.(*object.Policy)
		if !ok {
			continue
		}
		if found := m.Policies.CheckPolicy(p); found.HasErrors() {
			for j := range found {
				found[j].Address, found[j].Path = changes[i].Address, "source"
			}
			return brief.Invalid(p.Ref(), found)
		}
	}
	return nil
}

// evaluatePolicies evaluates the current policies for a plan. c has the changes of its operation, if any.
func (m *Committer) evaluatePolicies(v *state.Snapshot, c *object.Changeset, p *object.Plan, author string) ([]object.PolicyVerdict, error) {
	if m.Policies == nil {
		return nil, nil
	}
	judged := *p
	if p.Operation != nil {
		judged.Changes = operationChanges(v, c)
	}
	if err := m.checkPolicies(judged.Changes); err != nil {
		return nil, err
	}
	return m.Policies.Judge(policies(v), &judged, author)
}

// enforcePolicies evaluates the current policies for a write, and refuses it or records that soft
// ones are overridden. The write conflicts if a policy changes before it is committed.
func (m *Committer) enforcePolicies(ctx context.Context, w *write) error {
	if m.Policies == nil {
		return nil
	}
	v, c, p := w.v, w.c, w.plan()
	judged := object.Plan{Cause: object.CauseWrite, Waves: 1}
	if p != nil {
		judged = *p
	}
	if p == nil {
		judged.Changes = plannedChanges(v, c)
	} else if p.Operation != nil {
		judged.Changes = operationChanges(v, c)
	}
	if len(judged.Changes) == 0 {
		return nil // only outputs, or objects that only Berth writes
	}
	if err := m.checkPolicies(judged.Changes); err != nil {
		return err
	}
	all := policies(v)
	// The write conflicts if a policy is created or changed before it is committed.
	c.Expect = append(slices.Clip(c.Expect), object.Expectation{Ref: object.Ref{Kind: object.KindPolicy}, Version: v.Index()})
	if len(all) == 0 {
		return nil
	}
	if m.Policies.Foresees(all) && (p == nil || !canReuse(v, &p.Forecast)) {
		f, err := m.forecastNow(ctx, w, &judged)
		if err != nil {
			return err
		}
		judged.Forecast = *f
	}
	found, err := m.Policies.Judge(all, &judged, c.Author)
	if err != nil {
		return err
	}
	reason := w.by.OverridePolicy
	if err := object.Refused(found, reason); err != nil {
		return err
	}
	if rules := object.Overridden(found); len(rules) > 0 {
		recordOverride(v, c, "policy", strings.Join(rules, ", ")+": "+reason, func(r *object.RevisionSpec) { r.Override, r.Overridden = reason, rules })
	}
	return nil
}

// recordOverride records that the author of a changeset overrides soft policies or freezes: in the
// revision, if there is one, and as an event.
func recordOverride(v *state.Snapshot, c *object.Changeset, source, what string, record func(*object.RevisionSpec)) {
	about := c.Changes[0].Ref
	for i := range c.Changes {
		if r, ok := c.Changes[i].Object.Object.(*object.Revision); ok {
			n := *r
			record(&n.Spec)
			c.Changes[i].Object.Object = &n
			about = r.Ref()
		}
	}
	state.Tell(v, c, about, object.EventSpec{Level: "warning", Reason: source + "_overridden", Source: source, Last: c.Time, Message: c.Author + " overrode " + what})
}

// plannedChanges returns the changes of declared kinds in a changeset, as a plan has them.
func plannedChanges(v *state.Snapshot, c *object.Changeset) []object.PlannedChange {
	var out []object.PlannedChange
	for i := range c.Changes {
		x := &c.Changes[i]
		info, ok := object.Info(x.Ref.Kind)
		if !ok || !info.Declared || x.Op == object.OpUpdate && x.Part == object.PartStatus {
			continue
		}
		p := object.PlannedChange{Ref: x.Ref, Address: x.Ref.Address(), Actions: []string{string(x.Op)}, Wave: 1, After: object.Any{Object: withTemplate(v, c, x.Object.Object)}}
		if was, ok := v.Get(x.Ref); ok {
			p.Before = object.Any{Object: withTemplate(v, c, was)}
		}
		out = append(out, p)
	}
	return out
}

// withTemplate returns an object with its pod template, which the state and changesets store
// separately.
func withTemplate(v *state.Snapshot, c *object.Changeset, o object.Object) object.Object {
	p, ok := o.(*object.Pod)
	if !ok || p.Spec.Pod != nil {
		return o
	}
	for i := range c.Changes {
		t, ok := c.Changes[i].Object.Object.(*object.Template)
		if ok && t.Namespace == p.Namespace && t.Name == p.Spec.Template {
			n := *p
			n.Spec.Pod = &t.Spec
			return &n
		}
	}
	return v.Expand(p)
}

// AdmitCommand refuses a command in a pod if a policy forbids it; c is the changeset that records it. It
// returns the soft rules that its author overrides, with the reason for that.
func (m *Committer) AdmitCommand(v *state.Snapshot, c *object.Changeset, p *object.Pod, cause, reason string) (overridden string, err error) {
	if m.Policies == nil {
		return "", nil
	}
	c.Expect = append(c.Expect, object.Expectation{Ref: object.Ref{Kind: object.KindPolicy}, Version: v.Index()})
	pod := object.Any{Object: v.Expand(p)}
	found, err := m.Policies.Judge(policies(v), &object.Plan{Stack: p.Stack, Cause: cause, Changes: []object.PlannedChange{
		{Ref: p.Ref(), Address: p.Ref().Address(), Actions: []string{object.ActionExec}, Before: pod, After: pod},
	}}, c.Author)
	if err != nil {
		return "", err
	}
	if err := object.Refused(found, reason); err != nil {
		var e *object.Error
		if errors.As(err, &e) {
			e.Hint = "Nothing was run."
		}
		return "", err
	}
	if rules := object.Overridden(found); len(rules) > 0 {
		return strings.Join(rules, ", ") + ": " + reason, nil
	}
	return "", nil
}
