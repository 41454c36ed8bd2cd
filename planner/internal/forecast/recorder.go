package forecast

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/query"
)

// recorder builds the forecast from the events of a simulation. It decides nothing.
type recorder struct {
	from      time.Time
	index     uint64
	stacks    []string           // of the plan
	scope     scope              // whose pods are recorded
	wave      map[object.Ref]int // of the plan's objects
	steps     []object.ForecastStep
	workloads map[object.Ref]*workload
	top       map[object.Ref]object.Ref // owner of pods -> workload; it stays after the owner is deleted
	unplaced  map[object.Ref]string
	placed    map[object.Ref]object.Placement
	running   map[object.Ref]bool // pods of the stack that ran before and are unchanged
	nodes     map[string]*nodeLoad
	total     object.Resource // of the ready nodes
	capacity  object.Resource
	peak      object.Resource

	tenants *namespaceUses
	order   *startLog
	clients *clientLog

	victims    map[object.Ref]object.Preemption // pods that the scheduler is about to preempt
	preempted  []object.Preemption
	losesPods  map[object.Ref]bool // the workloads of the victims
	delayed    map[object.Ref]bool // those of them whose pods have lacked room for some time
	displaced  map[object.Ref]bool // workloads that are in the scope only because they compete for room
	resumed    map[string]bool     // other stacks whose paused revisions go on, because the plan frees room
	mayPreempt bool                // pods wait for room, and the plan may preempt them after they have got it

	allStacks      bool // the plan belongs to no stack, as those of operations
	bystanders     int  // running pods that such a plan does not concern
	unplacedBefore map[object.Ref]bool
	stays          []object.Placement
	explained      []object.Explanation  // ordered by pod
	last           time.Duration         // the last time when a pod started, stopped, or changed its readiness
	ended          map[object.Ref]string // pods that ended without being stopped, and their nodes
	lost           map[object.Ref]bool   // see givesUp
	rewritten      map[object.Ref]bool   // pods from before the plan that the simulation has changed or deleted
}

// peakOf returns the larger amount of each resource.
func peakOf(a, b object.Resource) object.Resource {
	return object.Resource{CPU: max(a.CPU, b.CPU), Memory: max(a.Memory, b.Memory)}
}

func percent[T ~int64](part, whole T) int {
	if whole <= 0 {
		return 0
	}
	return int((part*100 + whole - 1) / whole) // rounded up: 100 means full
}

type nodeLoad struct {
	before, now, peak, capacity object.Resource
	pods                        int
	touched                     bool
}

// workload is the readiness of what users see as one thing: a deployment, or a pod without an
// owner.
type workload struct {
	ready, want int
	existed     bool // before the apply, with pods wanted
	gone        bool
	lowest      int
	lowestWant  int
	lowestAt    time.Duration
	watched     bool // something of it changes
	updated     int  // ready pods that were started since the apply
	before      object.ReadinessPoint
	points      []object.ReadinessPoint
}

func newRecorder(v *state.Snapshot, p *object.Plan, from time.Time) *recorder {
	b := &recorder{
		from: from, index: v.Index(), stacks: p.Stacks(), scope: scopeOf(v, p), wave: map[object.Ref]int{}, workloads: map[object.Ref]*workload{}, top: map[object.Ref]object.Ref{},
		unplaced: map[object.Ref]string{}, placed: map[object.Ref]object.Placement{}, running: map[object.Ref]bool{}, nodes: map[string]*nodeLoad{}, tenants: newNamespaceUses(v),
		victims: map[object.Ref]object.Preemption{}, losesPods: map[object.Ref]bool{}, delayed: map[object.Ref]bool{},
		ended: map[object.Ref]string{}, clients: newClientLog(v, p), unplacedBefore: map[object.Ref]bool{}, rewritten: map[object.Ref]bool{},
	}
	b.order, b.displaced, b.resumed = newStartLog(v, b.scope), map[object.Ref]bool{}, map[string]bool{}
	b.mayPreempt = len(b.order.outside) > 0 && mayPreempt(v, p, b.scope)
	unplaced := query.UnplacedBefore(v, p)
	if b.allStacks = p.Operation != nil || p.Cause == object.CauseWrite; b.allStacks {
		unplaced = v.Pending()
	}
	for pod := range unplaced {
		b.unplacedBefore[pod.Ref()] = true
	}
	for i := range p.Changes {
		b.wave[p.Changes[i].Ref] = p.Changes[i].Wave
	}
	for n := range state.All[*object.Node](v, object.KindNode) {
		u := v.UsageOf(n.Name)
		x := &nodeLoad{now: object.Resource{CPU: u.CPU, Memory: u.Memory}, capacity: object.Resource{CPU: n.Status.CPU, Memory: n.Status.Memory}, pods: u.Pods}
		x.before, x.peak = x.now, x.now
		b.nodes[n.Name] = x
		if n.Status.Condition == object.NodeReady {
			b.capacity = b.capacity.Add(x.capacity)
		}
		b.total = b.total.Add(x.now)
	}
	b.peak = b.total
	b.addExistingPods(v)
	if b.allStacks {
		b.bystanders = countRunning(v) - len(b.running)
	}
	for _, w := range b.workloads {
		w.begin()
	}
	return b
}

// counts reports whether a pod is part of the plan's totals, if only as an unchanged one.
func (b *recorder) counts(v *state.Snapshot, p *object.Pod) bool {
	return b.allStacks || slices.Contains(b.stacks, p.Stack) || b.scope.has(v, p)
}

// addExisting adds a pod that exists before the plan.
func (b *recorder) addExisting(v *state.Snapshot, pod *object.Pod) {
	if pod.Spec.Stop || pod.Terminal() || isScheduledRun(v, pod) {
		return
	}
	if pod.Spec.Node != "" {
		b.running[pod.Ref()] = true
	}
	if w := b.workload(v, b.workloadOf(v, pod)); isServing(pod) {
		w.ready++
	}
}

// addExistingPods adds the pods of the plan's stacks and of its scope. Those of an imported workload are of
// the stack that it had when they were created.
func (b *recorder) addExistingPods(v *state.Snapshot) {
	for _, stack := range b.stacks {
		for pod := range state.All[*object.Pod](v, object.KindPod, state.OfStack(stack)) {
			b.addExisting(v, pod)
		}
	}
	add := func(pod *object.Pod, of object.Ref) {
		if !slices.Contains(b.stacks, pod.Stack) && b.workloadOf(v, pod) == of {
			b.addExisting(v, pod)
		}
	}
	for r := range b.scope {
		if !r.Kind.HasPods() {
			continue
		}
		if pod, ok := state.Find[*object.Pod](v, r); ok {
			add(pod, r)
		}
		for pod := range v.PodsFor(r) {
			add(pod, r)
		}
	}
}

// countRunning returns the number of pods of the cluster that addExisting would count as running.
func countRunning(v *state.Snapshot) int {
	n := v.SteadyCount()
	for pod := range v.Unsteady() {
		if pod.Spec.Node != "" && !pod.Spec.Stop && !isScheduledRun(v, pod) {
			n++
		}
	}
	return n
}

// extendScope adds a workload that the plan turns out to restart: another stack's revision has made it
// a reader since the simulation began.
func (b *recorder) extendScope(v *state.Snapshot, r object.Ref) {
	if b.scope[r] {
		return
	}
	b.scope[r] = true
	delete(b.workloads, r)
	for pod := range v.PodsFor(r) {
		b.addExisting(v, pod)
	}
	b.workload(v, r).begin()
}

// begin notes the readiness of a workload before the plan affects it.
func (w *workload) begin() {
	w.existed = w.want > 0
	w.lowest, w.lowestWant = w.ready, w.want
	w.before = object.ReadinessPoint{Ready: w.ready, Want: w.want}
}

// unreached counts the running pods that a simulation which has not come to its end has left alone,
// although their workload changes.
func (b *recorder) unreached(v *state.Snapshot, p *object.Plan) int {
	open := map[object.Ref]bool{}
	for _, stack := range p.Stacks() {
		if rev, ok := v.NewestRevision(stack); ok {
			for _, c := range rev.Unwritten() {
				open[c.Ref] = true
			}
		}
	}
	n := 0
	for r := range b.running {
		if pod, ok := state.Find[*object.Pod](v, r); ok {
			top := v.WorkloadOf(pod)
			w, ok := state.Find[object.Workload](v, top)
			if open[top] || ok && b.scope[top] && w.Health().State != object.HealthOK {
				n++
			}
		}
	}
	return n
}

// isServing reports whether the pod is ready to serve.
func isServing(p *object.Pod) bool {
	return p != nil && p.Status.Ready && !p.Spec.Stop && !p.Terminal() && !p.IsRun()
}

// isScheduledRun reports whether a pod is a run of a job with a schedule. The simulation reserves
// its resources, but it is no part of the plan or its minimum availability.
func isScheduledRun(v *state.Snapshot, p *object.Pod) bool {
	job, ok := state.Find[*object.Job](v, p.Owner)
	return ok && job.Spec.Schedule != ""
}

func (b *recorder) workloadOf(v *state.Snapshot, p *object.Pod) object.Ref {
	if p.Owner.IsZero() {
		return p.Ref()
	}
	if top, ok := b.top[p.Owner]; ok {
		return top
	}
	top := v.WorkloadOf(p)
	b.top[p.Owner] = top
	return top
}

func (b *recorder) workload(v *state.Snapshot, r object.Ref) *workload {
	w := b.workloads[r]
	if w == nil {
		w = &workload{}
		b.workloads[r] = w
		if o, ok := v.Get(r); ok {
			w.want = query.DesiredPods(o)
		}
	}
	return w
}

// record adds what one write did. It happens at once, so all its steps have the readiness after it.
func (b *recorder) record(v *state.Snapshot, events []state.Event, now time.Time) {
	at := now.Sub(b.from)
	first := len(b.steps)
	touched := map[object.Ref]bool{}
	b.tenants.record(v, events)
	b.followRenames(events)
	b.clients.record(v, events, func(o object.Object) bool { return b.scope.has(v, o) || b.scope[b.top[o.Head().Owner]] }, at)
	for i := range events {
		e := &events[i]
		spec := e.Part != object.PartStatus && e.Ref.Kind != object.KindPod
		chosen := !e.Ref.Kind.PerNode() // else its status has the number of desired pods
		if spec && b.wave[e.Ref] > 0 {
			b.steps = append(b.steps, object.ForecastStep{At: object.Duration(at), Wave: b.wave[e.Ref], Op: object.StepChange, Ref: e.Ref, Note: string(e.Op)})
		}
		b.addZone(e, at)
		if spec || !chosen {
			if w := b.workloads[e.Ref]; w != nil && b.scope[e.Ref] {
				o, exists := v.Get(e.Ref) // a rename may delete and create a name in one write
				w.want, w.gone = query.DesiredPods(o), !exists
				touched[e.Ref] = true
			}
		}
		if e.Ref.Kind == object.KindPod {
			if w := b.recordPod(v, e, at); !w.IsZero() {
				touched[w] = true
			}
		}
	}
	for r := range touched {
		w := b.workloads[r]
		if w.ready < w.lowest && !w.gone {
			w.lowest, w.lowestWant, w.lowestAt = w.ready, w.want, at
		}
		w.addPoint(at)
	}
	for i := first; i < len(b.steps); i++ {
		if w := b.workloads[b.steps[i].Workload]; w != nil {
			b.steps[i].Ready, b.steps[i].Want = w.ready, w.want
		}
	}
}

// followRenames moves workloads to their new names when one write gives the objects that they own new
// owners. The renames take effect together: one workload may get the former name of another.
func (b *recorder) followRenames(events []state.Event) {
	var renamed map[object.Ref]object.Ref
	for i := range events {
		e := &events[i]
		if e.Before == nil || e.After == nil {
			continue
		}
		if was, now := e.Before.Head().Owner, e.After.Head().Owner; was != now && !now.IsZero() && b.workloads[was] != nil {
			if renamed == nil {
				renamed = map[object.Ref]object.Ref{}
			}
			renamed[was] = now
		}
	}
	if renamed == nil {
		return
	}
	moved := make(map[object.Ref]*workload, len(renamed))
	for was, now := range renamed {
		moved[now] = b.workloads[was]
		delete(b.workloads, was)
		delete(b.top, was)
	}
	maps.Copy(b.workloads, moved)
	for set, top := range b.top {
		if now, ok := renamed[top]; ok {
			b.top[set] = now
		}
	}
}

// addZone adds a step when the rollout continues in another zone.
func (b *recorder) addZone(e *state.Event, at time.Duration) {
	d, ok := e.After.(*object.Deployment)
	if !ok || d.Status.Canary == nil || d.Status.Canary.Zone == "" || !b.scope[d.Ref()] {
		return
	}
	c := d.Status.Canary
	if was, ok := e.Before.(*object.Deployment); ok && was.Status.Canary != nil && was.Status.Canary.Zone == c.Zone && was.Status.Canary.Step == c.Step {
		return
	}
	b.steps = append(b.steps, object.ForecastStep{
		At: object.Duration(at), Wave: b.wave[d.Ref()], Op: object.StepZone, Ref: d.Ref(), Workload: d.Ref(),
		Note: fmt.Sprintf("%s %s, %d of %d", d.Spec.Update.By, c.Zone, c.Step+1, c.Zones),
	})
}

// addPause adds a step for a rollout that waits for a promotion; the forecast assumes that it comes
// at once.
func (b *recorder) addPause(d object.Workload, now time.Time) {
	w := b.workload(nil, d.Ref())
	b.steps = append(b.steps, object.ForecastStep{
		At: object.Duration(now.Sub(b.from)), Wave: b.wave[d.Ref()], Op: object.StepPause, Ref: d.Ref(), Workload: d.Ref(), Ready: w.ready, Want: w.want,
		Note: "waits for you: berth rollout promote " + object.Named(d) + " (the forecast assumes no delay)",
	})
}

// recordPod adds one event of a pod and returns its workload if that is in the scope.
func (b *recorder) recordPod(v *state.Snapshot, e *state.Event, at time.Duration) object.Ref {
	before, _ := e.Before.(*object.Pod)
	after, _ := e.After.(*object.Pod)
	if before != nil && before.Created <= b.index {
		b.rewritten[e.Ref] = true
	}
	p := cmp.Or(after, before)
	top := b.workloadOf(v, p)
	own := b.scope[top] && (!isScheduledRun(v, p) || p.Spec.Preempted)
	if p.Spec.Node != "" {
		b.updateNode(v, p.Spec.Node, own)
	}
	if own || b.order.outside[e.Ref] {
		b.order.record(v, top, before, after, at)
	}
	if !own {
		return object.Ref{}
	}
	w := b.workload(v, top)
	if isServing(before) {
		w.ready--
	}
	if isServing(after) {
		w.ready++
	}
	if top.Kind.PerNode() && isServing(before) && !isServing(after) && isNodeGone(v, p.Spec.Node) {
		w.want-- // daemon sets have no pod for a lost node
	}
	if b.allStacks && isServing(before) != isServing(after) {
		b.last = at
		w.watched = w.watched || isServing(before) // lost pods have no step
	}
	step := object.ForecastStep{At: object.Duration(at), Wave: b.wave[top], Ref: e.Ref, Node: p.Spec.Node, Workload: top}
	if after != nil && after.Spec.Node != "" && (before == nil || before.Spec.Node == "") {
		w.watched = true
		step.Op, b.last = object.StepStart, at
		b.steps = append(b.steps, step)
		// The pod of a check has ended before placements are compared. That of a job which has waited for its
		// turn goes wherever another ends first, and so does the replacement of a preempted pod.
		// A workload that only takes room which the plan frees goes on at its own pace, also after the apply.
		_, unplaced := b.unplaced[e.Ref]
		waited := (after.IsRun() || b.losesPods[top]) && (unplaced || before != nil && before.Status.Wait == object.WaitRoom)
		if waited && b.losesPods[top] {
			b.delayed[top] = true
		}
		if !after.ForCheck() && !waited && (!b.displaced[top] || b.losesPods[top]) {
			b.placed[e.Ref] = object.Placement{Pod: e.Ref, Node: after.Spec.Node, Workload: top}
		}
		delete(b.unplaced, e.Ref)
	}
	b.countUpdated(w, e.Ref, before, after)
	stops := b.givesUp(before, after)
	vanishes := after == nil && !before.Spec.Stop && !before.Terminal()
	if x, expected := b.victims[e.Ref]; expected && stops && after.Spec.Preempted {
		b.preempted = append(b.preempted, x)
	}
	if stops || vanishes {
		w.watched = true
		delete(b.running, e.Ref)
		if job, ok := state.Find[*object.Job](v, top); !ok || job.Status.Reason != object.ReasonUnplaceable { // it has failed for this pod
			delete(b.unplaced, e.Ref)
		}
		if x, ok := b.placed[e.Ref]; ok {
			x.Temporary = true
			b.placed[e.Ref] = x
		}
		if hasRun := before != nil && before.Terminal() && before.Status.Phase != object.PodLost; step.Node != "" && !hasRun {
			delete(b.ended, e.Ref)
			step.Op, step.Note, b.last = object.StepStop, p.Spec.StopWhy, at
			if stops && !p.Spec.Stop {
				step.Note = "node " + p.Spec.Node + " is lost"
			}
			b.steps = append(b.steps, step)
		}
	} else if before != nil && after != nil && query.Live(before) && !query.Live(after) {
		b.ended[e.Ref] = before.Spec.Node
	}
	return top
}

// givesUp reports whether an event is the stop of a pod. If the pod is lost during the forecast and its set continues
// without it, that moment counts instead of the later request, because a forecast never assumes that a node returns.
func (b *recorder) givesUp(before, after *object.Pod) bool {
	if after == nil || before != nil && before.Spec.Stop {
		return false
	}
	if after.Spec.Stop {
		shown := b.lost[after.Ref()]
		delete(b.lost, after.Ref())
		return !shown
	}
	becomesLost := before != nil && before.Status.Phase != object.PodLost && after.Status.Phase == object.PodLost
	if !becomesLost || !after.StandsBy() && !after.Owner.Kind.PerNode() {
		return false
	}
	if b.lost == nil {
		b.lost = map[object.Ref]bool{}
	}
	b.lost[after.Ref()] = true
	return true
}

// isNodeGone reports whether a node is lost or removed.
func isNodeGone(v *state.Snapshot, name string) bool {
	n, ok := state.Find[*object.Node](v, object.Ref{Kind: object.KindNode, Name: name})
	return !ok || n.Status.Condition == object.NodeLost
}

// updateNode updates the resources that pods use on a node, and its peak. The forecast has the nodes
// on which pods of its own come or go.
func (b *recorder) updateNode(v *state.Snapshot, node string, own bool) {
	n := b.nodes[node]
	if n == nil {
		return
	}
	u := v.UsageOf(node)
	if isNodeGone(v, node) {
		u = state.Usage{} // its pods would count beside their replacements
	}
	b.total.CPU += u.CPU - n.now.CPU
	b.total.Memory += u.Memory - n.now.Memory
	n.now, n.touched = object.Resource{CPU: u.CPU, Memory: u.Memory}, n.touched || own
	n.peak = peakOf(n.peak, n.now)
	n.pods = max(n.pods, u.Pods)
	b.peak = peakOf(b.peak, b.total)
}

// addUnplaced records why pods fit on no node.
func (b *recorder) addUnplaced(v *state.Snapshot, list []object.Unplaced) {
	for _, u := range list {
		if p, ok := state.Find[*object.Pod](v, u.Pod); ok && b.scope.has(v, p) && !isScheduledRun(v, p) && !b.unplacedBefore[u.Pod] {
			b.unplaced[u.Pod] = u.Reason
		}
	}
}

func (b *recorder) forecast(outcome, reason string, now time.Time) object.Forecast {
	f := object.Forecast{
		Index: b.index, Outcome: outcome, Reason: reason, Duration: object.Duration(now.Sub(b.from)), Steps: b.steps, Stays: b.stays, Explained: b.explained, Namespaces: b.tenants.peaks(b.scope),
		Unchanged: len(b.running) + b.bystanders, PeakCPU: percent(b.peak.CPU, b.capacity.CPU), PeakMemory: percent(b.peak.Memory, b.capacity.Memory),
	}
	for _, s := range b.steps {
		switch s.Op {
		case object.StepStart:
			f.Start++
		case object.StepStop:
			f.Stop++
		}
	}
	f.Placements = slices.SortedFunc(maps.Values(b.placed), func(x, y object.Placement) int { return x.Pod.Compare(y.Pod) })
	for r, why := range b.unplaced {
		f.Unplaced = append(f.Unplaced, object.Unplaced{Pod: r, Reason: why})
	}
	f.Unplaced = append(f.Unplaced, b.tenants.unplaced(b.scope)...)
	slices.SortFunc(f.Unplaced, func(x, y object.Unplaced) int { return x.Pod.Compare(y.Pod) })
	early := b.earlyVictims()
	for r, w := range b.workloads {
		if w.existed && w.watched && !w.gone && w.lowestWant > 0 {
			f.Lowest = append(f.Lowest, object.Availability{Workload: r, Ready: min(w.lowest, max(0, max(w.lowestWant, w.want)-early[r])), Want: w.lowestWant, At: object.Duration(w.lowestAt)})
		}
	}
	slices.SortFunc(f.Lowest, func(x, y object.Availability) int { return x.Workload.Compare(y.Workload) })
	f.Readiness = b.curves()
	b.markLowest()
	for name, n := range b.nodes {
		if n.touched {
			f.Nodes = append(f.Nodes, object.NodePeak{Node: name, CPU: percent(n.peak.CPU, n.capacity.CPU), Memory: percent(n.peak.Memory, n.capacity.Memory), Pods: n.pods})
		}
	}
	slices.SortFunc(f.Nodes, func(x, y object.NodePeak) int { return strings.Compare(x.Node, y.Node) })
	return f
}

// markLowest marks, for each workload, the first stop at which its readiness is lowest.
func (b *recorder) markLowest() {
	done := map[object.Ref]bool{}
	for i := range b.steps {
		s := &b.steps[i]
		w := b.workloads[s.Workload]
		if s.Op == object.StepStop && w != nil && w.existed && !w.gone && s.Ready <= w.lowest && !done[s.Workload] {
			s.Lowest, done[s.Workload] = true, true
		}
	}
}
