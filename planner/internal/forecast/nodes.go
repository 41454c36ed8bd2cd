package forecast

import (
	"cmp"
	"container/heap"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// NodeModel has how long things take on a simulated node.
type NodeModel struct {
	Pull     time.Duration // to pull an image that no pod of the node has yet
	Start    time.Duration // from the binding until the first container runs
	Each     time.Duration // the node's work for one pod; pods that arrive together queue for it
	Init     time.Duration // one init container
	Warmup   time.Duration // from running until a probe can succeed
	Check    time.Duration // a check's run, from running to its end
	Stop     time.Duration // from the stop signal to the end; at most the pod's grace
	Deadline time.Duration // how long to look ahead after the last pod has started or stopped, unless a rollout is still under way
	// Fails reports whether a run of a check or job ends with an error; nil: none does.
	Fails func(*object.Pod) bool
	// Choose answers for the schedulers that pods name; nil: such pods are placed as others.
	Choose Choose
}

// tick is the resolution of simulated times: what happens on many nodes within it is reported
// together, as real nodes batch their reports.
const tick = 250 * time.Millisecond

// fleet simulates the nodes: bound pods start and become ready, stopped pods end, each after its
// time.
type fleet struct {
	model       NodeModel
	from        time.Time
	transitions transitionHeap
	seq         uint64
	busyUntil   map[string]time.Time            // until when a node is busy with the pods before
	images      map[string]map[string]time.Time // node -> image -> when its pull has ended
	pulled      map[string]bool                 // images that every node has
	history     history
	durations   map[object.Ref]time.Duration // of the pods of jobs; nil outside a timeline
	ongoing     map[jobRun]time.Duration     // see noteOngoingRun
	elections   elections
	backlog     backlog

	ignoresHistory bool            // pods take the times of the model, and the plan's jobs take none
	slow           map[string]bool // nodes on which pods start later, by slowStart

	stacks []string         // of the plan
	runs   []object.RunTime // of their pods that run to their end
}

func newFleet(m NodeModel, from time.Time, p *object.Plan) *fleet {
	f := &fleet{model: m, from: from, stacks: p.Stacks(), busyUntil: map[string]time.Time{}, images: map[string]map[string]time.Time{}, pulled: map[string]bool{}}
	f.elections = newElections()
	f.ongoing = map[jobRun]time.Duration{}
	for i := range p.Images {
		f.pulled[p.Images[i].Image] = p.Images[i].Everywhere
	}
	return f
}

// addPods schedules what the existing pods do next.
func (f *fleet) addPods(v *state.Snapshot) {
	if !f.ignoresHistory {
		f.history = newHistory(v)
	}
	f.addVacancies(v)
	pods := f.changingPods(v)
	interleaved := f.queueBacklog(v, pods)
	for _, p := range byNode(append(pods, interleaved...)) {
		f.noteOngoingRun(v, p)
		n, ok := state.Find[*object.Node](v, object.Ref{Kind: object.KindNode, Name: p.Spec.Node})
		if !ok || n.Status.Condition != object.NodeReady {
			continue // lost nodes report nothing; see the node controller
		}
		_, failing := p.Failing()
		switch {
		case p.Terminal() || failing && !p.Spec.Stop:
		case p.Spec.Stop:
			f.stopPod(v, p, f.from)
		case p.Status.Phase == object.PodRunning && p.IsRun() && f.durations != nil:
			f.schedule(latest(f.from, p.Status.Started.Add(f.runDuration(v, p))), p, succeed)
		case p.Status.Phase == object.PodRunning && p.IsRun():
			f.schedule(f.from.Add(f.runDuration(v, p)), p, succeed)
		case p.Status.Phase == object.PodRunning && f.isAwaited(v, p):
			f.schedule(f.endTime(p, f.from), p, succeed)
		case p.Status.Phase == object.PodRunning && !p.Status.Ready:
			f.schedule(f.readyAt(p, v.Template(p), f.from), p, becomeReady)
		case p.Status.Phase != object.PodRunning:
			f.startPod(v, p, f.from)
		}
	}
}

// usedHistory reports whether the times of earlier pods may have affected the simulation.
func (f *fleet) usedHistory() bool {
	knowsRun := slices.ContainsFunc(f.runs, func(r object.RunTime) bool { return r.Took > 0 })
	return knowsRun || len(f.history.used)+len(f.history.inits) > 0
}

// changingPods returns the pods that may change without a request, except for those of the backlog.
func (f *fleet) changingPods(v *state.Snapshot) []*object.Pod {
	var pods []*object.Pod
	for p := range v.Unsteady() {
		if f.backlog[p.Stack] == nil {
			pods = append(pods, p)
		}
	}
	for _, stack := range f.stacks {
		if len(v.RevisionsSinceHealthy(stack)) > 0 { // see isAwaited
			pods = slices.AppendSeq(pods, state.All[*object.Pod](v, object.KindPod, state.OfStack(stack)))
		}
	}
	return pods
}

// byNode sorts pods by node and name, and removes duplicates.
func byNode(pods []*object.Pod) []*object.Pod {
	slices.SortFunc(pods, func(a, b *object.Pod) int {
		return cmp.Or(cmp.Compare(a.Spec.Node, b.Spec.Node), a.Ref().Compare(b.Ref()))
	})
	return slices.Compact(pods)
}

// startPod schedules the start of a pod that has just been bound.
func (f *fleet) startPod(v *state.Snapshot, p *object.Pod, now time.Time) {
	f.findImages(v, p.Spec.Node, p)
	at := f.enqueue(p, v.Template(p), now)
	if f.backlog[p.Stack] == nil {
		f.schedule(at, p, run)
	}
}

// enqueue gives a node the work of starting a pod, and returns when that pod runs. The template may be nil.
func (f *fleet) enqueue(p *object.Pod, t *object.PodTemplate, now time.Time) time.Time {
	node := p.Spec.Node
	at := latest(now, f.busyUntil[node]).Add(f.model.Each)
	f.busyUntil[node] = at
	at = at.Add(f.model.Start)
	if f.slow[node] {
		at = at.Add(slowStart)
	}
	if t != nil {
		for _, list := range [][]object.Container{t.Init, t.Containers} {
			for i := range list {
				image := t.Pinned(list[i].Image)
				have, ok := f.images[node][image]
				if !ok && !f.needsNoPull(&list[i]) {
					have = now.Add(f.model.Pull)
					f.images[node][image] = have
				}
				at = latest(at, have)
			}
		}
		for i := range t.Init {
			took, ok := f.history.initTime(p, &t.Init[i])
			if !ok {
				took = f.model.Init
			}
			at = at.Add(took)
		}
	}
	return at
}

// needsNoPull reports whether all nodes have a container's image. If it must not be pulled, it is
// there, or the pod never starts.
func (f *fleet) needsNoPull(c *object.Container) bool {
	return c.Pull == "never" || c.Pull != "always" && f.pulled[c.Image]
}

// findImages notes which images a node has because its other pods run them, unless that is known.
func (f *fleet) findImages(v *state.Snapshot, node string, but *object.Pod) {
	if f.images[node] == nil {
		f.findImagesOn(v, map[string]bool{node: true}, but.Ref())
	}
}

// findImagesOn notes which images some nodes have because their pods run them, apart from one pod.
func (f *fleet) findImagesOn(v *state.Snapshot, nodes map[string]bool, but object.Ref) {
	for node := range nodes {
		f.images[node] = map[string]time.Time{}
	}
	var template object.Ref
	var images []string // of that template, whose pods mostly follow each other
	for p := range v.PodsOnAny(nodes) {
		if p.Status.Started.IsZero() || p.Ref() == but {
			continue
		}
		if k := (object.Ref{Kind: object.KindTemplate, Namespace: p.Namespace, Name: p.Spec.Template}); k != template {
			t, _ := v.Get(k)
			template, images = k, object.ImagesOf(t)
		}
		for _, image := range images {
			f.images[p.Spec.Node][image] = f.from
		}
	}
}

// stopPod schedules the end of a pod that has to stop.
func (f *fleet) stopPod(v *state.Snapshot, p *object.Pod, now time.Time) {
	d := f.model.Stop
	if t := v.Template(p); t != nil {
		for i := range t.Containers {
			d = max(d, f.model.Stop+t.Containers[i].StopDelay.D())
		}
		d = min(d, t.Grace.D())
	}
	f.schedule(now.Add(d), p, end)
}

// readyAt returns when a pod is ready whose first containers run from `running` on.
func (f *fleet) readyAt(pod *object.Pod, t *object.PodTemplate, running time.Time) time.Time {
	if t == nil {
		return running
	}
	ready := f.containersReadyAt(pod, t, f.containersReadyAt(pod, t, running, true), false) // sidecars are ready before the others start
	return latest(ready, f.elections.founded[pod.Owner])
}

// containersReadyAt returns when the sidecars of a pod are ready, or its other containers.
func (f *fleet) containersReadyAt(pod *object.Pod, t *object.PodTemplate, running time.Time, sidecars bool) time.Time {
	ready := running
	for i := range t.Containers {
		if t.Containers[i].Sidecar != sidecars {
			continue
		}
		at := running
		if probed := t.Containers[i].Startup != nil || t.Containers[i].Readiness != nil; probed {
			if took, ok := f.history.readyTime(pod, t.Containers[i].Image); ok {
				ready = latest(ready, running.Add(took))
				continue
			}
		}
		for _, p := range []*object.Probe{t.Containers[i].Startup, t.Containers[i].Readiness} {
			if p == nil {
				continue
			}
			period := max(p.Period.D(), tick)
			first := at.Add(p.Delay.D())
			for first.Before(running.Add(f.model.Warmup)) {
				first = first.Add(period)
			}
			at = first.Add(time.Duration(max(p.Success-1, 0)) * period)
		}
		ready = latest(ready, at)
	}
	return ready
}

// runDuration returns how long a run of a check or job takes: for a job, as long as the last one.
// It records those of the plan's jobs, zero for a first run.
func (f *fleet) runDuration(v *state.Snapshot, p *object.Pod) time.Duration {
	job, ok := state.Find[*object.Job](v, p.Owner)
	if !ok {
		return f.model.Check
	}
	if f.durations != nil { // the last run includes the start of its pods, so each would take longer than the one before
		return f.durations[p.Owner]
	}
	if d, ok := f.ongoing[jobRun{p.Owner, job.Status.Number}]; ok {
		return d
	}
	took := job.Status.Took
	if job.Spec.Timeout != 0 && took >= job.Spec.Timeout { // that limits each pod, and they may have run one after another
		took = cmp.Or(object.Duration(f.history.lastRun(p.Owner)), took)
	}

	if job.Spec.ByApply() && slices.Contains(f.stacks, p.Stack) {
		if f.ignoresHistory {
			took = 0
		}
		f.runs = append(f.runs, object.RunTime{Pod: p.Ref(), Took: took})
	}
	return took.D()
}

// nextTime returns when something happens on a node next.
func (f *fleet) nextTime() (time.Time, bool) {
	if len(f.transitions) == 0 {
		return time.Time{}, false
	}
	return f.transitions[0].at, true
}

// report returns the statuses that the nodes report at this moment, one changeset for each pod.
func (f *fleet) report(v *state.Snapshot, now time.Time) []object.Changeset {
	var out []object.Changeset
	for len(f.transitions) > 0 && !f.transitions[0].at.After(now) {
		x := heap.Pop(&f.transitions).(scheduledTransition)
		p, ok := state.Find[*object.Pod](v, x.pod)
		if ok && v.HasRoles(p) {
			f.elections.due[p.Owner] = true
		}
		if gone := !ok || p.Created != x.created || p.Terminal(); gone {
			continue
		}
		if interrupted := p.Spec.Stop && x.what != end; interrupted || x.what == elect {
			continue
		}
		st := p.Status
		st.Reason, st.Message, st.Since = "", "", now
		t := v.Template(p)
		switch x.what {
		case run:
			st.Phase, st.Started, st.Address = object.PodRunning, now, "0.0.0.0"
			if p.IsRun() {
				if took := f.runDuration(v, p); took > 0 {
					f.schedule(now.Add(took), p, succeed)
				} else {
					st.Phase = object.PodSucceeded
				}
			} else if p.Owner.IsZero() && t != nil && t.RunsToEnd() {
				if at := f.endTime(p, now); at.After(now) {
					f.schedule(at, p, succeed)
				} else {
					st.Phase = object.PodSucceeded
				}
			} else if at := f.readyAt(p, t, now); at.After(now) {
				f.schedule(at, p, becomeReady)
			} else {
				st.Ready, st.ReadySince = true, now
			}
		case becomeReady:
			st.Ready, st.ReadySince = true, now
		case succeed:
			st.Phase = object.PodSucceeded
		case end:
			st.Phase, st.Ready = object.PodStopped, false
			st.Primary, st.PrimaryIndex = false, 0
		}
		if st.Phase == object.PodSucceeded && f.model.Fails != nil && f.model.Fails(p) {
			st.Phase = object.PodFailed
		}
		st.Containers = containerStatuses(t, &st, now)
		c := object.Changeset{Author: "node/" + p.Spec.Node, Time: now}
		c.SetStatus(p, &st)
		out = append(out, c)
	}
	return out
}

func containerStatuses(t *object.PodTemplate, st *object.PodStatus, now time.Time) []object.ContainerStatus {
	if t == nil {
		return nil
	}
	out := make([]object.ContainerStatus, len(t.Containers))
	for i := range t.Containers {
		out[i] = object.ContainerStatus{Name: t.Containers[i].Name, State: "running", Image: t.Containers[i].Image, Ready: st.Ready, Started: st.Started}
		if st.Phase == object.PodStopped || st.Phase == object.PodSucceeded || st.Phase == object.PodFailed {
			out[i].State, out[i].Finished = "exited", now
		}
		if st.Phase == object.PodFailed {
			out[i].ExitCode = 1
		}
	}
	return out
}

// schedule adds a transition of a pod, rounded up to the next tick.
func (f *fleet) schedule(t time.Time, p *object.Pod, what transition) {
	since := t.Sub(f.from)
	if rest := since % tick; rest > 0 {
		since += tick - rest
	}
	f.seq++
	heap.Push(&f.transitions, scheduledTransition{at: f.from.Add(since), seq: f.seq, pod: p.Ref(), created: p.Created, what: what})
}

type transition int

const (
	run transition = iota
	becomeReady
	succeed // of a check's run, or of a pod that runs to its end
	end
	elect // changes nothing by itself; see reportPrimaries
)

type scheduledTransition struct {
	at      time.Time
	seq     uint64
	pod     object.Ref
	created uint64
	what    transition
}

type transitionHeap []scheduledTransition

func (h transitionHeap) Len() int { return len(h) }
func (h transitionHeap) Less(i, j int) bool {
	if !h[i].at.Equal(h[j].at) {
		return h[i].at.Before(h[j].at)
	}
	return h[i].seq < h[j].seq
}
func (h transitionHeap) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h *transitionHeap) Push(x any)   { *h = append(*h, x.(scheduledTransition)) }
func (h *transitionHeap) Pop() any {
	old := *h
	x := old[len(old)-1]
	*h = old[:len(old)-1]
	return x
}
