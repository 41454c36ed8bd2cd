package scheduler

import (
	"cmp"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// A pod that may preempt and fits nowhere stops pods of lower priority on one node, is nominated for that node, and
// waits for their end. In each round until then it holds the room that they will leave. Classes take their turns by
// priority, so the replacements of the victims never get that room first.

// preemptions is what a round knows about the room that it has made.
type preemptions struct {
	ending     map[string][]boundPod // by node: pods that are stopping, the victims of this round included
	disrupted  state.Disruptions
	nominated  []object.Placement  // pods that hold the room which others are leaving
	mounted    map[object.Ref]bool // the volumes of the pods that are nominated
	searches   map[*class]*search
	candidates map[string][]candidate // by node; see candidatesOn
}

func newPreemptions() preemptions {
	return preemptions{
		ending: map[string][]boundPod{}, disrupted: state.Disruptions{}, mounted: map[object.Ref]bool{},
		searches: map[*class]*search{}, candidates: map[string][]candidate{},
	}
}

// search is the state of one class in a round. A round only takes room away, so a node that has failed stays so.
type search struct {
	workload object.Ref
	priority int
	approved bool // whether the priority counts against other namespaces

	vacating []int32  // nodes with stopping pods that may have room
	options  []option // for each node that has victims; nil until they are needed
	obstacle string   // why there are no options, if there would be some otherwise
}

func newSearch(v *state.Snapshot, c *class) *search {
	x := &search{workload: c.key.set, priority: v.Priority(c.namespace, c.key.tmpl)}
	_, x.approved = v.PriorityLimit(c.namespace)
	if set, ok := v.Get(c.key.set); ok {
		x.workload = v.WorkloadOf(set)
	}
	return x
}

// option is the room that can be made on a node.
type option struct {
	node    int32
	victims []victim
	score   int64 // of the node without them, apart from spreadScore, which changes with the pods of other nodes
}

// followNomination binds a pod to the node on which room was made for it, or lets it wait there. It returns false if
// the pod has no such node, or if others have taken the room.
func (s *Scheduler) followNomination(w *writer, disks *volumeState, c *class, p *object.Pod, planned string) bool {
	k := s.kernel
	switch n := k.nodeIndex(p.Spec.Nominated); {
	case n < 0 || !c.key.tmpl.Preempt:
		return false
	case k.total(c, n) != none:
		s.bind(w, disks, c, p, n, planned)
	case k.fitsWithout(w.v, c, w.endingPods()[p.Spec.Nominated]):
		k.bind(c, n)
		w.noteNomination(p, p.Spec.Nominated)
	default:
		return false
	}
	return true
}

// makeRoom lets a pod that fits nowhere wait for room that is being made, and preempts pods if there is none.
// preferred is the node to take if possible. It returns false if the pod has to wait in another way, or is unplaceable.
func (s *Scheduler) makeRoom(w *writer, disks *volumeState, c *class, p *object.Pod, preferred string) bool {
	k := s.kernel
	if !c.key.tmpl.Preempt || c.fallback != nil && k.fitsSomewhere(c.fallback) || k.nodeAfterWriters(c) != "" {
		return false
	}
	if volume := w.newVolume(p, func(x object.Ref) bool { return disks.claimed[x] != "" || w.mounted[x] }); !volume.IsZero() {
		w.markWaiting(p, object.WaitVolume, waitsForCreationOf(volume)) // until then, room might be made on the wrong node
		return true
	}
	x := w.searchFor(k, c, p.Home())
	at := k.nodeIndex(preferred)
	if !slices.Contains(x.vacating, at) || !k.fitsWithout(w.v, c, w.ending[preferred]) {
		for len(x.vacating) > 0 && !k.fitsWithout(w.v, c, w.ending[k.nodes[x.vacating[0]].obj.Name]) {
			x.vacating = x.vacating[1:]
		}
		if len(x.vacating) > 0 {
			at = x.vacating[0]
		} else if at = s.preempt(w, c, p, x, at); at < 0 {
			return false
		}
	}
	k.bind(c, at)
	w.orders.noteStart(p)
	w.noteNomination(p, k.nodes[at].obj.Name)
	nominated := *p
	if nominated.Spec.Nominated = k.nodes[at].obj.Name; nominated.Spec.Nominated != p.Spec.Nominated {
		w.Changes.Update(p, &nominated)
		w.nominates = true
	}
	w.markWaiting(p, object.WaitEnding, "waits until pods on "+nominated.Spec.Nominated+" have ended")
	return true
}

// noteNomination records that a pod holds room on a node in this round.
func (w *writer) noteNomination(p *object.Pod, node string) {
	w.nominated = append(w.nominated, object.Placement{Pod: p.Ref(), Node: node, Workload: p.Owner})
	for i := range p.Spec.Volumes {
		w.mounted[p.Spec.Volumes[i].Ref(p.Namespace)] = true
	}
}

// newVolume returns a volume of a pod that has no node yet, and that another pod is about to create on its node.
func (w *writer) newVolume(p *object.Pod, isClaimed func(object.Ref) bool) object.Ref {
	for i := range p.Spec.Volumes {
		if ref := p.Spec.Volumes[i].Ref(p.Namespace); isClaimed(ref) {
			if x, ok := state.Find[*object.PersistentVolume](w.v, ref); ok && x.Spec.Node == "" && !x.Spec.Source.Remote {
				return ref
			}
		}
	}
	return object.Ref{}
}

func waitsForCreationOf(volume object.Ref) string {
	return "waits until another pod has created " + volume.Address()
}

func (k *kernel) fitsSomewhere(c *class) bool {
	n, _ := k.best(c)
	return n >= 0
}

// endingPods returns the pods that are stopping and leave their room to others, by node.
func (w *writer) endingPods() map[string][]boundPod {
	if w.ending == nil {
		w.preemptions = newPreemptions()
		for p := range w.v.Ending() {
			if leavesRoom(w.v, p) {
				w.ending[p.Spec.Node] = append(w.ending[p.Spec.Node], boundPod{p, p.Spec.Node})
			}
		}
	}
	return w.ending
}

// searchFor returns the search of a class. Pods with a home share their class, so each gets a search of its own.
func (w *writer) searchFor(k *kernel, c *class, home string) *search {
	if ending := w.endingPods(); w.searches[c] == nil || home != "" {
		x := newSearch(w.v, c)
		for name := range ending {
			if n := k.nodeIndex(name); n >= 0 && (home == "" || name == home) {
				x.vacating = append(x.vacating, n)
			}
		}
		slices.Sort(x.vacating)
		w.searches[c] = x
	}
	return w.searches[c]
}

// preempt stops the victims of the best option for a pod, and returns their node; -1 if there are none.
func (s *Scheduler) preempt(w *writer, c *class, p *object.Pod, x *search, preferred int32) int32 {
	k := s.kernel
	if s.Yields != nil && s.Yields(w.v, p) {
		return -1
	}
	if x.options == nil {
		s.findOptions(w, c, p.Home(), x)
	}
	current := func(n int32) option { return k.optionOn(w, c, n, x) }
	o := x.best(c, preferred, current)
	if len(o.victims) == 0 {
		return -1
	}
	if o.node == preferred && !w.orders.showsPreemption(p, o.victims) { // a planned node alone justifies no worse victims
		if other := x.best(c, -1, current); len(other.victims) > 0 && other.compareCost(o) < 0 {
			o = other
		}
	}
	for _, victim := range o.victims {
		w.preempt(victim, p)
	}
	x.vacating = append(x.vacating, o.node)
	return o.node
}

// best returns the option on the preferred node, or else the best one. It has no victims if there is none. current
// returns the option of a node now, because earlier pods may have used the node or a budget since it was found.
func (x *search) best(c *class, preferred int32, current func(node int32) option) option {
	for len(x.options) > 0 {
		i := slices.IndexFunc(x.options, func(o option) bool { return o.node == preferred })
		if i < 0 {
			best := slices.MinFunc(x.options, c.compareOptions)
			i = slices.IndexFunc(x.options, func(o option) bool { return o.node == best.node })
		}
		o := current(x.options[i].node)
		if len(o.victims) == 0 {
			x.options = slices.Delete(x.options, i, i+1)
			continue
		}
		worse := c.compareOptions(o, x.options[i]) > 0
		if x.options[i] = o; !worse || o.node == preferred {
			return o
		}
	}
	return option{}
}

// findOptions finds the victims on each node. There are none if rollouts are about to make room anyway.
func (s *Scheduler) findOptions(w *writer, c *class, home string, x *search) {
	k := s.kernel
	x.options = []option{}
	if home == "" {
		restore, some := k.takeOff(w.v, append(outgoingPods(w.v, w.Placed), runningJobs(w.v, w.Placed, s.running.in(w.v))...))
		waits := some && k.fitsSomewhere(c)
		if restore(); waits {
			return
		}
	}
	x.options = k.options(c, home, func(n int32) option { return k.optionOn(w, c, n, x) })
}

// options returns the options that have victims, on all nodes that a class may use. home is its only node, if it has one.
func (k *kernel) options(c *class, home string, on func(node int32) option) []option {
	out := []option{}
	k.ensureStaticScores(c.shape)
	for i := range k.nodes {
		if n := int32(i); c.shape.static[n] != none && (home == "" || k.nodes[n].obj.Name == home) {
			if o := on(n); len(o.victims) > 0 {
				out = append(out, o)
			}
		}
	}
	return out
}

// compareOptions orders options by their cost, and then as for any pod.
func (c *class) compareOptions(a, b option) int {
	return cmp.Or(a.compareCost(b), cmp.Compare(b.score+c.spreadScore(b.node), a.score+c.spreadScore(a.node)), cmp.Compare(a.node, b.node))
}

func (o option) compareCost(other option) int {
	x, y := o.cost(), other.cost()
	return slices.Compare(x[:], y[:])
}

// cost returns what counts against an option, the most important first.
func (o option) cost() [4]int {
	highest, priorities, reluctance := o.victims[0].priority, 0, 0
	for _, x := range o.victims {
		highest, priorities, reluctance = max(highest, x.priority), priorities+x.priority, reluctance+x.reluctance
	}
	return [...]int{highest, len(o.victims), priorities, reluctance}
}

// obstacleOf returns a suffix for the reason why a class is unplaceable, which says what has kept it from preempting.
func (w *writer) obstacleOf(c *class) string {
	if x := w.searches[c]; x != nil && x.obstacle != "" {
		return "; " + x.obstacle
	}
	return ""
}

// preempt stops a pod for another one.
func (w *writer) preempt(x victim, by *object.Pod) {
	p, why := x.pod, "preempted by a pod of higher priority"
	which := " (" + by.Ref().String() + ")" // only in the event, from which the masters remove it for those who may not read it
	if by.Namespace == p.Namespace {
		why, which = "preempted by pod "+by.Name, ""
	}
	if x.budgeted && p.Status.Ready { // optionOn has left out what cannot be spared
		w.disrupted[x.workload]++
	}
	w.ending[p.Spec.Node] = append(w.ending[p.Spec.Node], boundPod{p, p.Spec.Node})
	stopped := p.Stopped(why)
	stopped.Spec.Disrupted, stopped.Spec.Preempted = true, true
	w.Changes.Update(p, stopped)
	w.recordEvent(x.workload, "warning", object.EventPreempted, "pod "+p.Name+" on "+p.Spec.Node+" was "+why+which)
	w.Preempted = append(w.Preempted, object.Preemption{
		Pod: p.Ref(), Workload: x.workload, Stack: p.Stack, Node: p.Spec.Node, Priority: x.priority, For: by.Ref(),
		ForWorkload: w.v.WorkloadOf(by), Stable: isStable(w.v, x.workload),
	})
}
