package loss

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/controller"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/cluster/timing"
	"github.com/berthdev/berth/planner/internal/forecast"
)

// scenario is the course of one power cut.
type scenario struct {
	*Input
	powerCut
	graph      *graph
	off        []string // the nodes of the cut, and those that were down before
	noMajority bool

	// during is the state in which the stopped pods are unready, and nothing has been replaced yet. after is the
	// state when nothing more happens.
	during, after *state.Snapshot

	stopped     map[object.Ref][]*object.Pod   // by workload: the pods that serve now, and that the cut stops
	unplaced    map[object.Ref]object.Unplaced // by workload
	imageless   map[object.Ref]string          // by workload: the image that its replacements cannot get
	assumptions map[assumption]bool
}

// newScenario simulates a power cut. The zero cut gives the present.
func (in *Input) newScenario(g *graph, c powerCut) (*scenario, error) {
	s := &scenario{
		Input: in, powerCut: c, graph: g,
		noMajority: len(in.Masters) > 0 && len(c.machines) > 0 && in.mastersLeft(c) <= len(in.Masters)/2,
		stopped:    map[object.Ref][]*object.Pod{}, unplaced: map[object.Ref]object.Unplaced{},
		imageless: map[object.Ref]string{}, assumptions: map[assumption]bool{},
	}
	var failing []*object.Pod
	for n := range state.All[*object.Node](in.State, object.KindNode) {
		if isDown(n) || slices.Contains(c.nodes, n.Name) {
			s.off = append(s.off, n.Name)
			failing = slices.AppendSeq(failing, in.State.PodsOn(n.Name))
		}
	}
	switch {
	case s.noMajority:
		failing = append(failing, s.leaseHolders()...)
	case len(c.nodes) > 0 && len(failing) > 0:
		victims, err := s.replacePods()
		if err != nil {
			return nil, err
		}
		failing = append(failing, victims...)
	}
	for _, p := range failing {
		downBefore := s.isOff(p) && !slices.Contains(c.nodes, p.Spec.Node)
		if w := in.State.WorkloadOf(p); isServing(p) && !downBefore {
			s.stopped[w] = append(s.stopped[w], p)
		}
	}
	var err error
	if s.during, err = withUnready(in.State, failing); err != nil {
		return nil, err
	}
	if s.after == nil {
		s.after = s.during
	}
	return s, in.Stopped()
}

func (s *scenario) isOff(p *object.Pod) bool { return slices.Contains(s.off, p.Spec.Node) }

// leaseHolders returns the pods that the remaining nodes stop when no master renews their leases.
func (s *scenario) leaseHolders() (pods []*object.Pod) {
	for p := range state.All[*object.Pod](s.State, object.KindPod) {
		if t := s.State.Template(p); t != nil && t.StopWhenCutOff != 0 && !s.isOff(p) {
			pods = append(pods, p)
		}
	}
	return pods
}

// election returns how long the masters may be without a leader. Any of them may lead at the time of the cut.
func (s *scenario) election() time.Duration {
	if len(s.masters) == 0 {
		return 0
	}
	return timing.MasterSilence
}

// pendingWork returns a queue with only the keys for which a controller has something to do. All scenarios start from
// it, so that each object is reconciled once, and not once for each machine.
func (in *Input) pendingWork() *controller.Queue {
	controllers := controller.All()
	all, pending := controller.NewQueue(controllers), controller.NewQueue(controllers)
	all.Omit(controller.ForNodesOnly)
	all.Seed(in.State)
	for in.Stopped() == nil {
		c, key, ok := all.Next(in.Now)
		if !ok {
			break
		}
		if r, err := c.Reconcile(in.State, key, in.Now); err != nil || !r.Changes.Empty() || !r.Wake.IsZero() {
			pending.WakeAt(c, key, in.Now)
		}
	}
	return pending
}

// replacePods runs the forecast from the moment at which the nodes become lost, and returns the pods that it preempts.
func (s *scenario) replacePods() (victims []*object.Pod, err error) {
	since := s.Now.Add(s.election()) // a new leader counts the silence from its election
	operation := &object.Operation{Name: object.OperationNodeLoss}
	marks := object.Changeset{Author: "forecast", Time: since}
	var silent, reporting []*object.Node
	for n := range state.All[*object.Node](s.State, object.KindNode) {
		switch {
		case n.Status.Condition == object.NodeLost:
		case slices.Contains(s.off, n.Name):
			status := n.Status
			status.SilentSince = since
			marks.SetStatus(n, &status)
			operation.On = append(operation.On, n.Ref())
			silent = append(silent, n)
		default:
			reporting = append(reporting, n)
		}
	}
	if len(silent) == 0 {
		return nil, nil
	}
	fork := s.State.Fork()
	if _, err := fork.Apply(s.State.Index()+1, marks); err != nil {
		return nil, err
	}
	lostAt := since.Add(s.timeoutFor(silent, reporting))
	f := forecast.Run(s.Stopped, s.queue.Clone(), fork, &object.Plan{Operation: operation}, lostAt, s.Nodes, object.InOrder)
	if err := s.Stopped(); err != nil {
		return nil, err
	}
	if f.Partial() || f.Outcome == forecast.OutcomeFailed {
		return nil, fmt.Errorf("the loss of %s cannot be forecast: %s", strings.Join(s.machines, ", "), f.Reason)
	}
	for _, x := range f.Preempted {
		if p, ok := state.Find[*object.Pod](s.State, x.Pod); ok {
			victims = append(victims, p)
		}
	}
	return victims, s.recordReplacements(fork.Snapshot(), &f)
}

// recordReplacements sets the final state, and notes why pods are missing from it.
func (s *scenario) recordReplacements(end *state.Snapshot, f *object.Forecast) (err error) {
	for _, u := range f.Unplaced {
		if p, ok := state.Find[*object.Pod](end, u.Pod); ok {
			s.unplaced[end.WorkloadOf(p)] = u
		}
	}
	var stuck []*object.Pod
	for _, x := range f.Placements {
		p, ok := state.Find[*object.Pod](end, x.Pod)
		if !ok {
			continue
		}
		if image := s.missingImage(p, end.Template(p)); image != "" {
			s.imageless[end.WorkloadOf(p)] = image
			stuck = append(stuck, p)
		}
	}
	s.after, err = withUnready(end, stuck)
	return err
}

// missingImage returns an image that the node of a new pod cannot get, or "".
func (s *scenario) missingImage(p *object.Pod, t *object.PodTemplate) string {
	n, ok := state.Find[*object.Node](s.State, object.Ref{Kind: object.KindNode, Name: p.Spec.Node})
	if !ok || t == nil {
		return ""
	}
	for _, c := range slices.Concat(t.Init, t.Containers) {
		image := t.Pinned(c.Image)
		_, digest, pinned := strings.Cut(image, "@")
		missing := pinned && c.Pull == "never" && n.LacksImages([]string{object.PresentImage(digest)})
		if record := s.State.ImageRecord(p.Namespace, image); record != nil && record.Spec.Import != nil {
			missing = s.HasCopy != nil && !s.HasCopy(s.State, record, s.off...)
		}
		if missing {
			return c.Image
		}
	}
	return ""
}

// withUnready returns a state in which some pods are not ready.
func withUnready(v *state.Snapshot, pods []*object.Pod) (*state.Snapshot, error) {
	c := object.Changeset{Author: "forecast"}
	seen := map[object.Ref]bool{}
	for _, p := range pods {
		if status := p.Status; status.Ready && !seen[p.Ref()] {
			seen[p.Ref()] = true
			status.Ready = false
			c.SetStatus(p, &status)
		}
	}
	if c.Empty() {
		return v, nil
	}
	fork := v.Fork()
	_, err := fork.Apply(v.Index()+1, c)
	return fork.Snapshot(), err
}

func isServing(p *object.Pod) bool {
	return p.Status.Ready && !p.Spec.Stop && !p.Terminal() && !p.IsRun()
}

// servesIn reports whether the pod with a name serves in a state.
func servesIn(v *state.Snapshot, pod object.Ref) bool {
	p, ok := state.Find[*object.Pod](v, pod)
	return ok && isServing(p)
}
