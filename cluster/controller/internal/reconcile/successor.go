package reconcile

import (
	"cmp"
	"maps"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// Successor describes pods that can be created only after others have stopped, so that they have no node yet.
type Successor struct {
	Workload object.Object
	Template *object.PodTemplate
	// Pod is the name under which plans have it or, for replicas, the ref of their replica set.
	Pod object.Ref
	// Node is set if it can run nowhere else.
	Node string
}

// SuccessorOf returns the successor of a pod with the same owner and a template. Its data may tie it to a node.
func SuccessorOf(v *state.Snapshot, p *object.Pod, t *object.PodTemplate) Successor {
	volumes := t.Persistent()
	for x := range v.VolumesOfMember(p.Owner, p.Spec.Ordinal) {
		if at := slices.IndexFunc(volumes, func(m object.PodVolume) bool { return m.Name == x.Spec.As && m.Volume == "" }); at >= 0 && !x.Destroyed() {
			volumes[at].Volume = x.Name
		}
	}
	s := Successor{Workload: p, Template: t, Pod: p.Ref(), Node: cmp.Or(p.Home(), v.DataNode(p.Namespace, volumes))}
	if o, ok := v.Get(v.WorkloadOf(p)); ok {
		s.Workload = o
	}
	if set, ok := s.Workload.(*object.ReplicaSet); ok { // it has no rollout, so its pods may be older than its template
		s.Template = &set.Spec.Pod
	}
	if p.Owner.Kind == object.KindReplicaSet {
		s.Pod = p.Owner
	}
	return s
}

// spareCandidates is how many further nodes get the images of successors that have no plan.
const spareCandidates = 3

// nodesOf returns the ready nodes on which a successor is expected, by name. Without a plan they are only candidates:
// the nodes that the workload has now, and a few others.
func (w *Work) nodesOf(key object.Ref, s Successor) (nodes []*object.Node, candidates bool) {
	allows := s.Template.NodeFilter(s.Workload.Ref().Kind)
	var images []*object.ImageRecord
	for _, c := range s.Template.ForPull().Containers {
		images = append(images, w.State.ImageRecord(s.Pod.Namespace, s.Template.Pinned(c.Image)))
	}
	open := func(n *object.Node) bool {
		hasPlatform := !slices.ContainsFunc(images, func(r *object.ImageRecord) bool { return r != nil && !r.Spec.Config.RunsOn(n) })
		return n.Status.Condition == object.NodeReady && (s.Node != "" || !n.Spec.Unschedulable && !n.Spec.Drain && allows(n) && hasPlatform)
	}
	named := func(names map[string]bool) (out []*object.Node) {
		for _, name := range slices.Sorted(maps.Keys(names)) {
			if n, ok := state.Find[*object.Node](w.State, object.Ref{Kind: object.KindNode, Name: name}); ok && open(n) {
				out = append(out, n)
			}
		}
		return out
	}
	if s.Node != "" {
		return named(map[string]bool{s.Node: true}), false
	}
	names := w.plannedNodes(s.Pod)
	if nodes = named(names); len(nodes) > 0 && w.State.Reverting(s.Workload.Head().Stack, s.Workload.Ref()) == nil { // a revert has no forecast
		return nodes, false
	}
	if p, ok := state.Find[*object.Pod](w.State, s.Pod); ok {
		names[p.Spec.Node] = true
	} else {
		for p := range w.State.PodsFor(s.Workload.Ref()) {
			names[p.Spec.Node] = true
		}
	}
	others := slices.DeleteFunc(slices.Collect(state.All[*object.Node](w.State, object.KindNode)), func(n *object.Node) bool { return names[n.Name] || !open(n) })
	w.rankCandidates(key, s, others)
	for _, n := range others[:min(len(others), spareCandidates)] {
		names[n.Name] = true
	}
	return named(names), true
}

// rankCandidates sorts nodes as the scheduler is likely to: by the spread of the workload, and then by free memory.
// Among equals in spread, a node that has been asked already keeps its place.
func (w *Work) rankCandidates(key object.Ref, s Successor, nodes []*object.Node) {
	onNode, inZone, asked := map[string]int{}, map[string]int{}, map[string]int{}
	for p := range w.State.PodsFor(s.Workload.Ref()) {
		if n, ok := state.Find[*object.Node](w.State, object.Ref{Kind: object.KindNode, Name: p.Spec.Node}); ok && p.Ref() != s.Pod && !w.State.Leaving(p) {
			onNode[n.Name]++
			inZone[n.Labels["zone"]]++
		}
	}
	for x := range w.State.ImagePulls(key) {
		asked[x.Spec.Node] = 1
	}
	free := func(n *object.Node) object.Bytes { return n.Status.Memory - w.State.UsageOf(n.Name).Memory }
	slices.SortStableFunc(nodes, func(a, b *object.Node) int {
		return cmp.Or(onNode[a.Name]-onNode[b.Name], inZone[a.Labels["zone"]]-inZone[b.Labels["zone"]], asked[b.Name]-asked[a.Name], cmp.Compare(free(b), free(a)))
	})
}

// plannedNodes returns the nodes that running revisions and recent operations have planned for a pod, or for the pods
// of a replica set.
func (w *Work) plannedNodes(of object.Ref) map[string]bool {
	nodes, key := map[string]bool{}, of.Namespace+"/"+of.Name
	add := func(placements map[string]string) {
		if of.Kind == object.KindPod {
			nodes[placements[key]] = true
			return
		}
		for pod, node := range placements {
			if state.PlannedSet(object.Ref{Name: pod}).Name == key {
				nodes[node] = true
			}
		}
	}
	recent, _ := state.Find[*object.OperationPlan](w.State, object.OperationPlanOf(of.Namespace))
	add(recent.NodesAt(w.Now))
	for s := range w.State.List(object.KindStack) {
		if rev, ok := w.State.NewestRevision(s.Head().Name); ok && rev.Status.Phase == object.RevisionRunning {
			add(rev.Spec.Placements)
			for _, x := range rev.Spec.Order { // the scheduler prefers these nodes, which may be others
				if x.Pod == of || of.Kind != object.KindPod && x.Pod.Namespace == of.Namespace && state.PlannedSet(x.Pod).Name == of.Name {
					nodes[x.Node] = true
				}
			}
		}
	}
	return nodes
}
