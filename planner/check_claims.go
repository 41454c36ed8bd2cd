package planner

import (
	"iter"

	"github.com/berthdev/berth/cluster/object"
)

// checkAliases refuses DNS names that two services of a namespace claim.
func (c *check) checkAliases(p *object.Plan) {
	changed := map[object.Ref]bool{}
	for i := range p.Changes {
		if s, ok := p.Changes[i].After.Object.(*object.Service); ok {
			changed[s.Ref()] = true
		}
	}
	if len(changed) == 0 {
		return
	}
	var services []*object.Service
	for o := range c.after.All(object.KindService) {
		services = append(services, o.(*object.Service))
	}
	c.addConflicts(object.AliasConflicts(services, func(r object.Ref) bool { return changed[r] }))
}

// checkIngressPorts refuses a second use of a port of a node.
func (c *check) checkIngressPorts(p *object.Plan) {
	changed := map[object.Ref]bool{}
	for i := range p.Changes {
		if x := &p.Changes[i]; object.ClaimsNodePorts(x.Before.Object, x.After.Object) {
			changed[x.Ref] = true
		}
	}
	if len(changed) == 0 {
		return
	}
	all := func(k object.Kind) iter.Seq[object.Object] {
		return func(yield func(object.Object) bool) {
			for o := range c.after.Unowned(k) {
				if !yield(c.after.Base.WithTemplate(o)) {
					return
				}
			}
		}
	}
	c.addConflicts(object.IngressPortConflicts(all, func(r object.Ref) bool { return changed[r] }))
}

func (c *check) addConflicts(found []object.Conflict) {
	for _, x := range found {
		c.fail(x.Ref, x.Path, x.Summary, "%s", x.Detail)
	}
}
