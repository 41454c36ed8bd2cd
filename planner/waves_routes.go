package planner

import (
	"maps"
	"slices"

	"github.com/berthdev/berth/cluster/controller"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/query"
)

// orderRoutes makes a route switch after its new backend has grown, and before its former backend shrinks. References
// cannot express that, because the configuration no longer mentions the former backend. Where they demand the opposite
// order, they win.
func (d *differ) orderRoutes(g graph) {
	growing := slices.DeleteFunc(slices.Clone(d.made), func(c *object.PlannedChange) bool { return query.ResizeOf(c) <= 0 })
	for _, c := range d.made {
		d.switchAfterGrowth(g, c, growing)
	}
	for _, c := range d.made {
		if c.Op() == object.OpUpdate && query.ResizeOf(c) < 0 {
			d.shrinkAfterRoutes(g, c)
		}
	}
}

// switchAfterGrowth delays the change of an ingress until the workloads that gain its traffic have grown. A new site
// has no clients yet, so it does not wait.
func (d *differ) switchAfterGrowth(g graph, c *object.PlannedChange, growing []*object.PlannedChange) {
	before, _ := c.Before.Object.(*object.Ingress)
	after, _ := c.After.Object.(*object.Ingress)
	if after == nil || before == nil && !d.servesHost(after.Spec.Host) {
		return
	}
	for _, ref := range after.ServicesGainedSince(before) {
		service := d.afterPlan(ref)
		for _, workload := range growing {
			if query.SelectsPodsOf(service, workload.After.Object) {
				g.addUnlessCycle(c.Ref, workload.Ref)
			}
		}
	}
}

// servesHost reports whether an ingress has paths for a host before the plan.
func (d *differ) servesHost(host string) bool {
	for in := range state.All[*object.Ingress](d.v, object.KindIngress) {
		if in.Spec.Host == host && len(in.Spec.Paths) > 0 {
			return true
		}
	}
	return false
}

// shrinkAfterRoutes delays a workload until the routes that leave it have switched. An ingress that is deleted, or that
// belongs to another stack, is sure to have switched only when the deletions begin.
func (d *differ) shrinkAfterRoutes(g graph, workload *object.PlannedChange) {
	isBackend := func(service object.Ref) bool {
		s, _ := d.v.Get(service)
		return query.SelectsPodsOf(s, workload.Before.Object)
	}
	for before := range state.All[*object.Ingress](d.v, object.KindIngress, state.InNamespace(workload.Ref.Namespace)) {
		after, _ := d.afterPlan(before.Ref()).(*object.Ingress)
		if !slices.ContainsFunc(before.ServicesGainedSince(after), isBackend) {
			continue
		}
		if onlyStopsPods(workload) {
			g.detachServices(workload.Ref)
		}
		if d.desired[before.Ref()] != nil {
			g.addUnlessCycle(workload.Ref, before.Ref())
		} else if workload.Reason == "" && !workload.Moved() && onlyStopsPods(workload) && !d.isAwaited(g, workload.Ref) {
			workload.Reason = object.ReasonLosesRoute
		}
	}
}

// afterPlan returns an object as it will be after the plans of all stacks, or nil.
func (d *differ) afterPlan(ref object.Ref) object.Object {
	if c := d.changes[ref]; c != nil {
		return c.After.Object
	}
	current, exists := d.v.Get(ref)
	if exists && current.Head().Stack == d.r.Stack && d.re.away[ref] == nil {
		return current
	}
	if declared := d.declared[ref]; declared != nil || !exists {
		return declared
	}
	if _, planned := d.deletesFirst[current.Head().Stack]; planned {
		return nil
	}
	return current
}

// isAwaited reports whether the plan writes another workload that has to come after this one, such as a migration.
func (d *differ) isAwaited(g graph, workload object.Ref) bool {
	return slices.ContainsFunc(d.made, func(c *object.PlannedChange) bool {
		return c.Ref != workload && c.Ref.Kind.HasPods() && c.Op() != object.OpDelete && g.waitsFor(c.Ref, workload)
	})
}

// onlyStopsPods reports whether a workload shrinks without starting pods or changing their labels.
func onlyStopsPods(c *object.PlannedChange) bool {
	before, after := c.Before.Object, c.After.Object
	if query.DesiredPods(after) == 0 {
		return maps.Equal(controller.PodLabels(before), controller.PodLabels(after))
	}
	return len(c.Fields) == 1 // the number of replicas
}

// detachServices stops services from waiting for a workload, and with them the routes that keep using it. The other
// objects that refer to those services still wait for the workload.
func (g graph) detachServices(workload object.Ref) {
	at := g.place[workload]
	isItsService := func(i int) bool { return g.order[i].Kind == object.KindService && slices.Contains(g.deps[i], at) }
	for i, ref := range g.order {
		if ref.Kind != object.KindIngress && slices.ContainsFunc(g.deps[i], isItsService) {
			g.addUnlessCycle(ref, workload)
		}
	}
	for i := range g.order {
		if isItsService(i) {
			g.deps[i] = slices.DeleteFunc(g.deps[i], func(dep int) bool { return dep == at })
		}
	}
}

// addUnlessCycle makes one object wait for another.
func (g graph) addUnlessCycle(later, earlier object.Ref) {
	if g.waitsFor(earlier, later) {
		return
	}
	at := g.place[later]
	g.deps[at] = append(g.deps[at], g.place[earlier])
	slices.Sort(g.deps[at])
}

// waitsFor reports whether one object depends on another, directly or not.
func (g graph) waitsFor(later, earlier object.Ref) bool {
	reached := make([]bool, len(g.order))
	stackOrder{before: g.deps}.visit(g.place[later], reached, func(int) {})
	return reached[g.place[earlier]]
}
