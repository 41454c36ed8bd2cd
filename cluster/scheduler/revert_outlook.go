package scheduler

import (
	"cmp"
	"reflect"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// A revert has no forecast whose placements it could follow, and it never moves a pod that it has restored. The scheduler
// therefore looks ahead to the end of the revert, when the pods of the failed version are gone. A restored replica does not
// take a node if the remaining ones could then no longer fit, in any arrangement.
//
// For example, two nodes will have 1,000 and 750 millicores free, and pods of these two sizes have yet to return. The
// smaller pod must not take the first node. If the failed version still fills the second one, the pod waits, and its
// rollout makes room as it does on full nodes.
//
// Where the end is uncertain, the outlook assumes more room or fewer pods, so that it refuses no node with which the
// revert could succeed.

// maxOutlookPods is the greatest number of missing pods for which the scheduler looks ahead. Earlier choices leave many
// arrangements open, and the limit keeps the cost of a large revert linear.
const maxOutlookPods = 64

// crowdsOutRevert is why a pod is unplaceable although nodes have room for it.
const crowdsOutRevert = "the nodes that fit need their room for other pods of the revert"

// revertOutlook is what the running reverts had yet to do when a round began.
type revertOutlook struct {
	lots []lot // the pods that have no node yet, or do not exist

	// growth has the replica sets that return, each with what one of its pods requests beyond the pod that it replaces.
	growth map[object.Ref]object.Resource

	outgoing []object.Ref              // pods that will be gone, or their owners, until they are counted below
	leaving  map[object.Ref]bool       // pods that will be gone
	freed    map[int32]object.Resource // their requests, by node
}

// outlookOf returns the outlook of a round.
func (s *Scheduler) outlookOf(w *writer) *revertOutlook {
	if w.outlook == nil {
		w.outlook = newRevertOutlook(w.v, s.kernel, s.running.in(w.v))
	}
	return w.outlook
}

// newRevertOutlook returns an empty outlook while too many pods are missing.
func newRevertOutlook(v *state.Snapshot, k *kernel, revisions []*object.Revision) *revertOutlook {
	o := &revertOutlook{growth: map[object.Ref]object.Resource{}, leaving: map[object.Ref]bool{}, freed: map[int32]object.Resource{}}
	missing := 0
	for _, x := range restoredWorkloads(v, revisions) {
		if d, ok := x.spec.(*object.Deployment); ok && choosesFreely(&d.Spec.Pod) {
			missing += o.addDeployment(v, k, d, object.TemplateOf(x.failed))
		} else if current, ok := v.Get(x.ref); ok && !keepsItsRoom(current, x.spec) {
			o.outgoing = append(o.outgoing, x.ref)
		}
		if missing > maxOutlookPods {
			return &revertOutlook{}
		}
	}
	return o
}

// restored is a workload or a declared pod, as the failed release has left it and with the spec that a revert gives it.
// Either is nil if the object does not exist then.
type restored struct {
	ref          object.Ref
	failed, spec object.Object
}

// restoredWorkloads returns what the reverts among some revisions change or restart, each once.
func restoredWorkloads(v *state.Snapshot, revisions []*object.Revision) (all []restored) {
	seen := map[object.Ref]bool{}
	add := func(x restored) {
		if x.ref.Kind.HasPods() && !seen[x.ref] {
			seen[x.ref] = true
			all = append(all, x)
		}
	}
	reverts := slices.DeleteFunc(slices.Clone(revisions), func(r *object.Revision) bool { return r.Spec.Cause != object.CauseRevert })
	for _, rev := range reverts {
		for i := range rev.Spec.Changes {
			c := &rev.Spec.Changes[i]
			add(restored{c.Ref, c.Before.Object, c.After.Object})
		}
	}
	for _, rev := range reverts {
		for _, x := range rev.Status.Awaits {
			if current, ok := v.Get(x.Workload); ok {
				add(restored{x.Workload, current, current})
			}
		}
	}
	return all
}

// choosesFreely reports whether this scheduler gives the pods of a template free room on any node that they allow. The
// room beside a volume is reserved instead.
func choosesFreely(t *object.PodTemplate) bool {
	return len(t.Persistent()) == 0 && !t.Preempt && t.Scheduler == ""
}

// keepsItsRoom reports whether the spec that a workload gets back needs at least the room that its pods have now, on the
// same nodes. Otherwise, all of that room counts as free.
func keepsItsRoom(current, spec object.Object) bool {
	is, isWorkload := current.(object.Workload)
	will, stays := spec.(object.Workload)
	if !isWorkload || !stays || !is.Ref().Kind.Rolls() || is.Health().State != object.HealthOK {
		return false
	}
	now, then := is.Template(), will.Template()
	tied := is.PerNode() || len(now.Persistent()) > 0 && len(then.Persistent()) > 0
	sameNodes := reflect.DeepEqual(now.Constraints, then.Constraints) && reflect.DeepEqual(now.Tolerations, then.Tolerations)
	has, _ := is.Pods()
	keeps, _ := will.Pods()
	return tied && sameNodes && keeps >= has && !mayAskLess(then, now)
}

// addDeployment adds the pods that a deployment lacks for its restored spec, and those that it gives up. It returns the
// number of the former.
func (o *revertOutlook) addDeployment(v *state.Snapshot, k *kernel, spec *object.Deployment, failed *object.PodTemplate) int {
	x := lot{size: asksOf(&spec.Spec.Pod), count: spec.Replicas()}
	if d, ok := state.Find[*object.Deployment](v, spec.Ref()); ok {
		if b := d.Status.Baseline; b != nil {
			x.count = min(x.count, b.Ready) // the revert does not wait for pods that were missing before
		}
		// A set with too many pods may give up any of them.
		if set := returningSet(d); set.Name != "" && v.BoundPods(set) <= spec.Replicas() {
			x.set = set
			x.count -= v.BoundPods(set)
			replaced := asksOf(failed)
			o.growth[set] = object.Resource{CPU: x.size.CPU - replaced.CPU, Memory: x.size.Memory - replaced.Memory}
		}
		for set := range v.Owned(d.Ref()) {
			if set.Ref() != x.set {
				o.outgoing = append(o.outgoing, set.Ref())
			}
		}
	}
	if x.count <= 0 {
		return 0
	}
	filter := spec.Spec.Pod.NodeFilter(object.KindReplicaSet)
	x.allows = func(n int32) bool { return mayTakePods(k.nodes[n].obj) && filter(k.nodes[n].obj) }
	o.lots = append(o.lots, x)
	return x.count
}

// returningSet returns the replica set to which a deployment is going back. It has no name while that is not known.
func returningSet(d *object.Deployment) object.Ref {
	set := object.Ref{Kind: object.KindReplicaSet, Namespace: d.Namespace}
	if b := d.Status.Baseline; b != nil && b.Revert {
		set.Name = d.Status.Set
	} else if d.Status.Proven != d.Status.Set {
		set.Name = d.Status.Proven
	}
	return set
}

// mayTakePods reports whether a node takes new pods, or may do so after a short silence.
func mayTakePods(n *object.Node) bool {
	return n.Status.Condition != object.NodeLost && !n.Spec.Unschedulable && !n.Spec.Drain
}

// asksOf returns the requests of a template, which may be nil.
func asksOf(t *object.PodTemplate) (r object.Resource) {
	if t != nil {
		r.CPU, r.Memory = t.Asks()
	}
	return r
}

func requestsOf(p *object.Pod) object.Resource {
	return object.Resource{CPU: p.Spec.CPU, Memory: p.Spec.Memory}
}

// guards reports whether the scheduler looks ahead before it binds a pod.
func (o *revertOutlook) guards(p *object.Pod) bool {
	_, returns := o.growth[p.Owner]
	return returns
}

// addLeaving counts the room of a pod on a node as free.
func (o *revertOutlook) addLeaving(k *kernel, p *object.Pod, node string) {
	if n := k.nodeIndex(node); n >= 0 && !p.Terminal() && !o.leaving[p.Ref()] {
		o.leaving[p.Ref()] = true
		o.freed[n] = o.freed[n].Add(requestsOf(p))
	}
}

// packing returns the pods that are still missing after the bindings of a round so far, and the room that they will find.
func (o *revertOutlook) packing(w *writer, k *kernel) *packing {
	for _, ref := range o.outgoing {
		if p, ok := state.Find[*object.Pod](w.v, ref); ok {
			o.addLeaving(k, p, p.Spec.Node)
		}
		for p := range w.v.PodsFor(ref) {
			o.addLeaving(k, p, p.Spec.Node)
		}
	}
	o.outgoing = nil
	room := make([]object.Resource, len(k.nodes))
	for i := range k.nodes {
		n, freed := &k.nodes[i], o.freed[int32(i)]
		room[i] = object.Resource{CPU: max(0, n.has.CPU-n.used.CPU+freed.CPU), Memory: max(0, n.has.Memory-n.used.Memory+freed.Memory)}
	}
	lots := slices.Clone(o.lots)
	for _, x := range w.Placed {
		if i := slices.IndexFunc(lots, func(l lot) bool { return !l.set.IsZero() && l.set == x.Workload }); i >= 0 {
			lots[i].count--
		}
	}
	return newPacking(room, lots)
}

// nodeForRevert returns the chosen node of a pod, unless a revert could not be completed with it. It then returns the best
// other node. If there is none, it returns -1 and a function that selects the nodes for which the pod may wait.
func (s *Scheduler) nodeForRevert(w *writer, c *class, p *object.Pod, chosen int32) (node int32, suits func(int32) bool) {
	if !w.v.HasUnfinishedRevert() || !s.outlookOf(w).guards(p) {
		return chosen, nil
	}
	k, o := s.kernel, w.outlook
	hasRivals := slices.ContainsFunc(o.lots, func(x lot) bool { return x.set != p.Owner })
	if !hasRivals || o.packing(w, k).mayFitAfter(p.Owner, requestsOf(p), chosen) {
		return chosen, nil
	}
	// Pods outside the reverts will end, too. Finding them takes longer, so that is left until room is scarce.
	for x := range w.v.Ending() {
		o.addLeaving(k, x, x.Spec.Node)
	}
	for _, x := range w.borrowers(s.running.in(w.v)) {
		o.addLeaving(k, x.pod, x.node)
	}
	end := o.packing(w, k)
	suits = func(n int32) bool { return end.mayFitAfter(p.Owner, requestsOf(p), n) }
	if suits(chosen) || !end.mayFit() { // if no choice saves the revert, it restores what it can
		return chosen, nil
	}
	others := k.rankForRevert(c)
	if i := slices.IndexFunc(others, suits); i >= 0 {
		return others[i], nil
	}
	return -1, suits
}

// rankForRevert returns the nodes that fit a class: those that have its images first, and then by score.
func (k *kernel) rankForRevert(c *class) []int32 {
	var nodes []int32
	for n := range int32(len(k.nodes)) {
		if k.total(c, n) != none {
			nodes = append(nodes, n)
		}
	}
	images := c.key.tmpl.PinnedImages()
	slices.SortStableFunc(nodes, func(a, b int32) int {
		byImages := cmp.Compare(k.nodes[b].obj.CountImages(images), k.nodes[a].obj.CountImages(images))
		return cmp.Or(byImages, cmp.Compare(k.total(c, b), k.total(c, a)))
	})
	return nodes
}

// endingNodeAmong is nodeAfterEnding for some of the nodes.
func (k *kernel) endingNodeAmong(v *state.Snapshot, c *class, selects func(node int32) bool) string {
	for p := range v.Ending() {
		if n := k.nodeIndex(p.Spec.Node); n >= 0 && k.fitsAfterEnding(v, c, n) && selects(n) {
			return p.Spec.Node
		}
	}
	return ""
}
