package planner

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/query"
)

// checkDirectories reports which pods stop before the next ones start because each needs a
// directory of its node for itself, refuses updates that cannot do that, and warns of workloads
// that write the same directory.
func (c *check) checkDirectories(v *state.Snapshot, p *object.Plan) {
	c.checkWriters(p)
	for _, x := range writtenBy[object.Workload](p) {
		c.warnOfCrowding(v, x)
		after, ok := x.After.Object.(*object.Deployment)
		now, exists := state.Find[*object.Deployment](v, cmp.Or(x.From, x.Ref))
		if !ok || !exists || !replacesPods(x) || after.Replicas() == 0 {
			continue
		}
		d := *after
		d.Status = now.Status
		d.Spec.Pod.Volumes = slices.DeleteFunc(slices.Clone(d.Spec.Pod.Volumes), func(m object.Volume) bool { // the status is that of the present version
			x, ok := c.after.Get(object.Ref{Kind: object.KindVolume, Namespace: d.Namespace, Name: m.Volume}).(*object.PersistentVolume)
			return ok && x.Spec.Shared
		})
		dir := object.AloneIn(&d)
		if dir == "" {
			continue
		}
		pods := slices.DeleteFunc(podsIn(v, now.Ref()), func(p *object.Pod) bool { return !query.Live(p) })
		switch strategy := d.Spec.Update.Strategy; {
		case len(pods) == 0, strategy == "recreate":
		case strategy == "blue_green":
			if free := freeNodes(v, pods); d.Replicas() == 1 || free < d.Replicas() {
				c.fail(x.Ref, "update", "Two pods would write one directory", "A blue-green update runs the new pods beside the old ones, and each has %s alone on its node (%s). Write strategy = \"recreate\" or \"rolling\", which stop the old pod first, or shared = true on that volume.", dir, describePods(pods))
			}
		default:
			detail := fmt.Sprintf("Stops %s first: it writes %s on %s", pods[0].Name, dir, pods[0].Spec.Node)
			if len(pods) > 1 {
				detail = fmt.Sprintf("Stops each pod first, before the next one starts in its place: it writes %s on its node (%s)", dir, describePods(pods))
			}
			detail += "; shared = true on that volume lets them overlap."
			if len(pods) == 1 && len(d.Spec.Update.Steps) > 0 {
				detail += " The steps of its update are skipped, because they need both versions at once."
			}
			c.warn(x.Ref, "", "Stops first", "%s", detail)
		}
	}
}

// warnOfCrowding warns of a change that gives a workload more pods than nodes they can run on, so
// that some of them write the same directory.
func (c *check) warnOfCrowding(v *state.Snapshot, x *object.PlannedChange) {
	pods, nodes, dir := crowdedDirectory(v, x.After.Object)
	if _, _, before := crowdedDirectory(v, x.Before.Object); dir == "" || before != "" {
		return
	}
	c.warn(x.Ref, "", "Pods write one directory", "%d pods can go to %d of the nodes, so some of them write %s at the same time. Run at most one pod for each node, or set shared = true on the volume to allow this.", pods, nodes, dir)
}

// crowdedDirectory returns a directory that several pods of a workload write on one node, since
// there are fewer nodes for them than pods; "" if there is none.
func crowdedDirectory(v *state.Snapshot, o object.Object) (pods, nodes int, dir string) {
	w, ok := o.(object.Workload)
	if !ok || w.PerNode() || w.Template() == nil {
		return 0, 0, ""
	}
	dirs := w.Template().WritesDirectories()
	if pods, _ = w.Pods(); pods > 1 && len(dirs) > 0 {
		if nodes = len(nodesFor(v, w)); nodes > 0 && pods > nodes {
			return pods, nodes, dirs[0]
		}
	}
	return 0, 0, ""
}

// nodesFor returns the nodes that the constraints and tolerations of a workload allow.
func nodesFor(v *state.Snapshot, o object.Object) []*object.Node {
	allows := object.TemplateOf(o).NodeFilter(o.Ref().Kind)
	return slices.DeleteFunc(slices.Collect(state.All[*object.Node](v, object.KindNode)), func(n *object.Node) bool { return !allows(n) })
}

// describePods names some pods and their nodes: "db-0 on n1, db-1 on n2 and 3 more".
func describePods(pods []*object.Pod) string {
	var out []string
	for _, p := range pods {
		out = append(out, p.Name+" on "+p.Spec.Node)
	}
	return firstThree(out)
}

// freeNodes returns how many nodes accept pods and run none of the given ones.
func freeNodes(v *state.Snapshot, pods []*object.Pod) int {
	free := 0
	for n := range state.All[*object.Node](v, object.KindNode) {
		if n.Status.Condition == object.NodeReady && !n.Spec.Unschedulable && !n.Spec.Drain &&
			!slices.ContainsFunc(pods, func(p *object.Pod) bool { return p.Spec.Node == n.Name }) {
			free++
		}
	}
	return free
}

// replacesPods reports whether a change starts pods in place of others.
func replacesPods(x *object.PlannedChange) bool {
	return slices.ContainsFunc(x.Fields, func(f object.FieldDiff) bool { return f.Effect == "rolls" || f.Effect == "replaces" })
}

// checkWriters warns of two workloads that write the same directory if the plan starts pods of one
// of them. This includes workloads that the plan deletes, since deletions come last.
func (c *check) checkWriters(p *object.Plan) {
	starts := map[object.Ref]bool{}
	for _, x := range writtenBy[object.Workload](p) {
		if t := object.TemplateOf(x.After.Object); t != nil && len(t.WritesDirectories()) > 0 && (x.Op() == object.OpCreate || replacesPods(x)) {
			starts[x.Ref] = true
		}
	}
	if len(starts) == 0 {
		return
	}
	all := c.after.Workloads()
	for i := range p.Changes {
		if x := &p.Changes[i]; x.Op() == object.OpDelete && object.TemplateOf(x.Before.Object) != nil {
			all = append(all, x.Before.Object.(object.Workload))
		}
	}
	dirs := map[object.Ref][]string{}
	all = slices.DeleteFunc(all, func(w object.Workload) bool {
		dirs[w.Ref()] = w.Template().WritesDirectories()
		return len(dirs[w.Ref()]) == 0
	})
	for i, a := range all {
		for j := 0; j < len(all) && starts[a.Ref()]; j++ {
			b := all[j] // if both start pods, only the later one gets the warning
			if dir := object.SameDirectory(dirs[a.Ref()], dirs[b.Ref()]); dir != "" && (j < i || !starts[b.Ref()]) && !neverMeet(a.Template(), b.Template()) {
				c.warn(a.Ref(), "", "Two workloads write one directory", "%s writes %s, too. On the same node, both would write it at the same time. To allow this, set shared = true on both volumes.", b.Ref().Address(), dir)
			}
		}
	}
}

// neverMeet reports whether two templates require different values of a node attribute, so that
// their pods never share a node.
func neverMeet(a, b *object.PodTemplate) bool {
	isRequired := func(k object.Constraint) bool { return k.Prefer == 0 && cmp.Or(k.Operator, "=") == "=" }
	return slices.ContainsFunc(a.Constraints, func(x object.Constraint) bool {
		return isRequired(x) && slices.ContainsFunc(b.Constraints, func(y object.Constraint) bool {
			return isRequired(y) && x.Attribute == y.Attribute && x.Value != y.Value
		})
	})
}
