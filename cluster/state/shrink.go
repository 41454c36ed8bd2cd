package state

import (
	"fmt"

	"github.com/berthdev/berth/cluster/object"
)

// ShrinkOutage returns why a replicated set that works may stop working with fewer members, or "". Scaling it to zero
// stops it on purpose. With prevent_harm, any set that has a primary keeps its majority, as it does in a drain.
func (v *Snapshot) ShrinkOutage(ref object.Ref, members int) string {
	return v.shrinkOutage(ref, members, addedSettings{})
}

// addedSettings are the protections that a set gets from the plan that scales it down. They already apply to that plan.
type addedSettings struct {
	replicated  bool
	preventHarm bool
}

func (v *Snapshot) shrinkOutage(ref object.Ref, members int, added addedSettings) string {
	set, ok := Find[*object.StatefulSet](v, ref)
	if !ok || members == 0 || members >= set.Replicas() {
		return ""
	}
	isReplicated := set.Spec.Replicated || added.replicated
	preventsHarm := v.PreventsHarm(set.Stack) || added.preventHarm
	if !isReplicated && !preventsHarm {
		return ""
	}
	const leastWithMajority = 3
	switch primary := v.PrimaryOf(ref); {
	case primary == nil:
	case isReplicated && primary.Spec.Ordinal >= members:
		return fmt.Sprintf("scaling %s to %d removes its primary, %s", ref.Address(), members, primary.Name)
	case set.Replicas() >= leastWithMajority && members <= set.Replicas()/2:
		return fmt.Sprintf("scaling %s from %d to %d removes the majority of its members", ref.Address(), set.Replicas(), members)
	}
	return ""
}

// ShrinkOutages returns the ShrinkOutage of each set that a plan scales down.
func (v *Snapshot) ShrinkOutages(p *object.Plan) (outages []string) {
	add := func(ref object.Ref, members int, added addedSettings) {
		if why := v.shrinkOutage(ref, members, added); why != "" {
			outages = append(outages, why)
		}
	}
	if o := p.Operation; o != nil && o.Name == object.OperationScale && len(o.Replicas) == len(o.On) {
		for i, ref := range o.On {
			add(ref, o.Replicas[i], addedSettings{})
		}
		return outages
	}
	getsPreventHarm := map[string]bool{}
	for _, part := range p.Parts() {
		getsPreventHarm[part.Stack] = part.PreventHarm != nil && *part.PreventHarm
	}
	for i := range p.Changes {
		c := &p.Changes[i]
		if set, ok := c.After.Object.(*object.StatefulSet); ok && set.Spec.Autoscale == nil {
			added := addedSettings{replicated: set.Spec.Replicated, preventHarm: getsPreventHarm[c.Stack()]}
			add(c.Ref, set.Replicas(), added)
			add(c.From, set.Replicas(), added)
		}
	}
	return outages
}
