package review

import (
	"cmp"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/query"
)

// warnOfRivalWriters warns of two workloads that write the same directory if the plan starts pods of one
// of them. This includes workloads that the plan deletes, since deletions come last.
func (rv *reviewer) warnOfRivalWriters(_ *state.Snapshot, p *object.Plan) {
	starts := map[object.Ref]bool{}
	for _, x := range query.WrittenBy[object.Workload](p) {
		if t := object.TemplateOf(x.After.Object); t != nil && len(t.WritesDirectories()) > 0 && (x.Op() == object.OpCreate || query.ReplacesPods(x)) {
			starts[x.Ref] = true
		}
	}
	if len(starts) == 0 {
		return
	}
	all := rv.after.Workloads()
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
				rv.warn(a.Ref(), "", "Two workloads write one directory", "%s writes %s, too. On the same node, both would write it at the same time. To allow this, set shared = true on both volumes.", b.Ref().Address(), dir)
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
