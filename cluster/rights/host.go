package rights

import (
	"fmt"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// useHost returns the missing right for the fields by which a change reaches the machines. write is the right for the
// change itself. Requests and kernel parameters need none while they stay as they are.
func (x *View) useHost(c *object.PlannedChange, write object.Right) *Missing {
	uses := reaches(c)
	if len(uses) == 0 || x.hasApprovedStore(c) {
		return nil
	}
	before := object.HostUses(c.Before.Object)
	for _, use := range uses {
		unchanged := use.Setting != "" && slices.ContainsFunc(before, func(was object.HostUse) bool { return was.Setting == use.Setting })
		if unchanged || use.Prometheus != "" && x.mayQuery(use.Prometheus, write) {
			continue
		}
		why := use.Path + " gives access to the node"
		if use.Prometheus != "" {
			why = fmt.Sprintf("no grant has prometheus = [%q], so %s is an unapproved server", use.Prometheus, use.Path)
		}
		write.Host = true
		return x.Need(c.Ref, string(c.Op()), write, why)
	}
	return nil
}

// mayQuery reports whether a grant that gives a right also approves a Prometheus server.
func (x *View) mayQuery(address string, write object.Right) bool {
	approving := slices.DeleteFunc(x.Held(), func(g *object.Grant) bool { return !approves(&g.Spec, address) })
	by := decide(approving, write, x.now, x.reason).By
	if by != nil {
		x.used[by.Ref()] = by.Version
	}
	return by != nil
}

// approves compares whole addresses, because another path may lead to another tenant or program.
func approves(g *object.GrantSpec, address string) bool {
	return slices.ContainsFunc(g.Prometheus, func(a string) bool { return strings.TrimSuffix(a, "/") == strings.TrimSuffix(address, "/") })
}

// ExposesNode reports whether the programs of a workload have access to their node.
func ExposesNode(o object.Object) bool {
	return slices.ContainsFunc(object.HostUses(o), func(use object.HostUse) bool { return use.Setting == "" })
}
