package forecast

import (
	"cmp"
	"maps"
	"reflect"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/scheduler"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/overlay"
)

// compareSchedulings returns how pods lie now, and how they would by the weights that an operation
// asks about.
func compareSchedulings(v *state.Snapshot, o *object.Operation) []object.Arrangement {
	present := slices.Collect(state.All[*object.Scheduling](v, object.KindScheduling))
	var of []string
	if o.Scheduling != nil {
		of = o.Scheduling.Namespaces
	}
	a := arranger{v: v, may: func(p *object.Pod) bool { return len(of) == 0 || slices.Contains(of, p.Namespace) }}
	out := []object.Arrangement{a.now()}
	if o.Scheduling != nil {
		asked := &object.Scheduling{Meta: object.Meta{Kind: object.KindScheduling, Name: object.DefaultScheduling}, Spec: *o.Scheduling}
		by := []*object.Scheduling{asked}
		if len(of) > 0 { // the first one counts, and the others keep theirs
			asked.Name = "asked"
			by = append(by, present...)
		}
		return append(out, a.by(asked.Spec.Algorithm, by))
	}
	for _, algorithm := range []string{object.AlgorithmSpread, object.AlgorithmBinpack} {
		by := []*object.Scheduling{}
		if !slices.ContainsFunc(present, func(s *object.Scheduling) bool { return s.Name == object.DefaultScheduling }) {
			by = append(by, &object.Scheduling{Meta: object.Meta{Kind: object.KindScheduling, Name: object.DefaultScheduling}, Spec: object.StandardScheduling()})
		}
		for _, s := range present {
			by = append(by, s.Clone().(*object.Scheduling))
		}
		for _, s := range by {
			s.Spec.Algorithm = algorithm
		}
		out = append(out, a.by(algorithm, by))
	}
	return out
}

// compareChangedSchedulings returns how the pods of the namespaces whose weights a plan changes lie
// now, and how they would by the new ones; nil if it changes none.
func compareChangedSchedulings(v *state.Snapshot, p *object.Plan) []object.Arrangement {
	if !slices.ContainsFunc(p.Changes, func(c object.PlannedChange) bool { return c.Ref.Kind == object.KindScheduling }) {
		return nil
	}
	before, then := slices.Collect(state.All[*object.Scheduling](v, object.KindScheduling)), overlay.List[*object.Scheduling](overlay.Of(v, p), object.KindScheduling)
	changes := map[string]bool{}
	a := arranger{v: v, may: func(p *object.Pod) bool {
		differs, known := changes[p.Namespace]
		if !known {
			differs = !reflect.DeepEqual(weightsIn(p.Namespace, before), weightsIn(p.Namespace, then))
			changes[p.Namespace] = differs
		}
		return differs
	}}
	if !slices.ContainsFunc(slices.Collect(state.All[*object.Pod](v, object.KindPod)), a.moves) {
		return nil
	}
	return []object.Arrangement{a.now(), a.by(arrangedByPlan, then)}
}

// arrangedByPlan is the Arrangement.By of the weights that a plan sets.
const arrangedByPlan = "plan"

// weightsIn returns the weights that count in a namespace.
func weightsIn(namespace string, all []*object.Scheduling) object.SchedulingSpec {
	w := object.StandardScheduling()
	for _, s := range all {
		if slices.Contains(s.Spec.Namespaces, namespace) {
			w = s.Spec
			break
		}
		if s.Name == object.DefaultScheduling {
			w = s.Spec
		}
	}
	w.Namespaces = nil
	return w
}

// arranger computes how pods would lie.
type arranger struct {
	v   *state.Snapshot
	may func(*object.Pod) bool // selects the pods that the question is about
}

// moves reports whether a pod would be placed again: it belongs to a set that could start it on
// another node, without losing data of its node, and the masters choose its node.
func (a *arranger) moves(p *object.Pod) bool {
	if p.Spec.Node == "" || p.Spec.Stop || p.Terminal() || p.Owner.IsZero() || p.Home() != "" || !a.may(p) {
		return false
	}
	t := a.v.Template(p)
	return t != nil && len(t.WritesDirectories()) == 0 && t.Scheduler == ""
}

func (a *arranger) now() object.Arrangement { return a.summary(object.ArrangedNow, nil) }

// by returns the arrangement by some schedulings.
func (a *arranger) by(name string, all []*object.Scheduling) object.Arrangement {
	to := map[object.Ref]string{}
	for _, x := range scheduler.Rearrange(a.v, all, a.moves) {
		to[x.Pod] = x.Node
	}
	return a.summary(name, to)
}

// summary returns the arrangement in which some pods are on other nodes, or on none.
func (a *arranger) summary(name string, to map[object.Ref]string) object.Arrangement {
	out := object.Arrangement{By: name}
	used := map[string]*state.Usage{}
	busy := map[string]bool{} // with pods other than a daemon set's
	zones := map[string]string{}
	type place struct {
		zone  string
		pods  int
		apart bool
	}
	workloads := map[object.Ref]*place{}
	var nodes []*object.Node
	several := map[string]bool{}
	for n := range state.All[*object.Node](a.v, object.KindNode) {
		zones[n.Name], _ = n.Attribute("zone")
		if n.Status.Condition == object.NodeReady && !n.Spec.Unschedulable && !n.Spec.Drain {
			nodes = append(nodes, n)
			several[zones[n.Name]] = true
		}
		used[n.Name] = &state.Usage{}
	}
	for p := range state.All[*object.Pod](a.v, object.KindPod) {
		if p.Spec.Node == "" || p.Terminal() && !p.Returns() {
			continue
		}
		node, again := to[p.Ref()]
		switch {
		case !again:
			node = p.Spec.Node
		case node == "":
			out.Unplaced++
			continue
		case node != p.Spec.Node:
			out.Moves++
		}
		u := used[node]
		if u == nil {
			continue // its node has been removed
		}
		u.CPU, u.Memory, u.Pods = u.CPU+p.Spec.CPU, u.Memory+p.Spec.Memory, u.Pods+1
		if p.Owner.Kind.PerNode() {
			continue
		}
		busy[node] = true
		if p.IsRun() || p.Owner.IsZero() || !a.may(p) {
			continue
		}
		of := a.v.WorkloadOf(p)
		w := workloads[of]
		if w == nil {
			w = &place{zone: zones[node]}
			workloads[of] = w
		}
		w.pods++
		w.apart = w.apart || w.zone != zones[node]
	}
	out.Of = len(nodes)
	for i, n := range nodes {
		if busy[n.Name] {
			out.Nodes++
		} else {
			out.Empty = append(out.Empty, n.Name)
		}
		u := used[n.Name]
		is := object.Use{CPU: percent(u.CPU, n.Status.CPU), Memory: percent(u.Memory, n.Status.Memory), Pods: u.Pods}
		if i == 0 || max(is.CPU, is.Memory) > max(out.Fullest.After.CPU, out.Fullest.After.Memory) {
			out.Fullest = object.NodeUse{Node: n.Name, Before: useOf(a.v, n), After: is}
		}
	}
	if len(several) < 2 {
		return out
	}
	for _, of := range slices.SortedFunc(maps.Keys(workloads), object.Ref.Compare) {
		if w := workloads[of]; w.pods > 1 && !w.apart {
			out.OneZone = append(out.OneZone, object.Gathered{Workload: of, Zone: cmp.Or(w.zone, "none"), Pods: w.pods})
		}
	}
	return out
}
