package planner

import (
	"github.com/berthdev/berth/cluster/object"
)

// checkAliases refuses DNS names that two services of a namespace claim.
func (c *check) checkAliases(p *object.Plan) {
	c.addConflicts(object.AliasConflicts(rivals[*object.Service](c, p), c.isWritten))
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
	c.addConflicts(object.IngressPortConflicts(c.after.Unowned, func(r object.Ref) bool { return changed[r] }))
}

func (c *check) addConflicts(found []object.Conflict) {
	for _, x := range found {
		c.fail(x.Ref, x.Path, x.Summary, "%s", x.Detail)
	}
}
