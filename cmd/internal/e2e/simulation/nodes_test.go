package simulation

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/cluster/timing"
)

// nodeNames are the nodes of the cluster. The first is never lost, drained or tainted, so that the
// bystander stack always has a place.
var nodeNames = []string{"n1", "n2", "n3"}

// How long things take on a node. These differ from the times that forecasts assume: a plan has to
// hold on nodes that are faster or slower.
const (
	probeTime   = time.Second // from running to ready, with a probe
	runTime     = 2 * time.Second
	stopTime    = time.Second
	nodeTimeout = 20 * time.Second
)

// startTimes are how long a node can take to start a pod. Each node of a scenario has one of them.
var startTimes = []time.Duration{100 * time.Millisecond, time.Second, time.Second, 4 * time.Second}

// machine is a node as it really is, which the masters may not know.
type machine struct {
	name      string
	startTime time.Duration
	pullTime  time.Duration
	images    map[string]time.Time // when each has arrived, or will
	released  bool                 // it cannot pull ahead
	silent    time.Time            // since when it is cut off from the masters; zero: it is connected
	processes []*process
	data      map[string]object.VolumeSource // the complete copies that it has or has had, by their IDs
	tasks     int                            // how often it has started the image taskImage
	changed   bool                           // its pods have changed since it last looked
	next      time.Time                      // when something happens on it next; zero: nothing will

	reinstalled   bool // it has returned with a blank disk
	onlyAgentDown bool // it is silent, but its pods can be reached

	lagsSince, lagsUntil time.Time // see lag
}

// process is a pod on a machine.
type process struct {
	member

	row      *object.Pod
	pod      object.Ref
	created  uint64
	workload object.Ref
	broken   bool
	locked   bool          // it has yet to log in to its server
	crashes  bool          // because of that
	finite   bool          // it runs to its end
	cutOff   time.Duration // it stops after this time without masters; 0: never
	writes   []writtenVolume

	running, ready time.Time
	ends           time.Time // zero: not before it is stopped
	stopped        bool
}

type writtenVolume struct {
	id     string
	source string
	shared bool
	at     dataPlace
}

func (p *process) alive(now time.Time) bool { return p.ends.IsZero() || now.Before(p.ends) }

func (p *process) stop(at time.Time) {
	if !p.stopped && p.alive(at) {
		p.stopped, p.ends = true, at
	}
}

func (m *machine) ref() object.Ref { return object.Ref{Kind: object.KindNode, Name: m.name} }

func (m *machine) isSilent() bool { return !m.silent.IsZero() }

func (m *machine) busy() bool { return !m.next.IsZero() }

// register returns the node as its first report creates it. It has no address, so the masters never
// try to connect to it.
func (m *machine) register(now time.Time) *object.Node {
	zone := "east"
	if m.name == nodeNames[len(nodeNames)-1] {
		zone = "west"
	}
	return &object.Node{
		Meta: object.Meta{Kind: object.KindNode, Name: m.name, Labels: map[string]string{"zone": zone}},
		Status: object.NodeStatus{
			Condition: object.NodeReady, Since: now, CPU: 4000, Memory: 8 << 30, Pods: 110, Devices: devicesOfNodes[m.name], PullsAhead: !m.released, PausesPods: !m.released,
			EnforcesLeases: !m.released,
			Attributes:     map[string]string{object.FormatAttribute: strconv.Itoa(object.Format), "kernel": "6.12.0"},
		},
	}
}

// downgrade takes from a machine the abilities that older nodes lack.
func (w *world) downgrade(m *machine) error {
	n, _ := w.state().Get(m.ref())
	m.released = true
	c := object.Changeset{Author: "node/" + m.name, Time: w.now}
	c.UpdateStatus(n, m.register(w.now))
	return w.write(c)
}

// observePods wakes the machines whose pods or volumes have changed.
func (w *world) observePods(events []state.Event) {
	for i := range events {
		for _, m := range w.nodes {
			m.changed = m.changed || changesNetwork(events[i]) && slices.ContainsFunc(m.processes, func(x *process) bool { return x.locked })
		}
		node := ""
		switch x := changed(&events[i]).(type) {
		case *object.Pod:
			node = x.Spec.Node
		case *object.ImagePull:
			node = x.Spec.Node
		case *object.PersistentVolume:
			node = x.Spec.Node
		}
		if n := slices.Index(nodeNames, node); n >= 0 {
			w.nodes[n].changed = true
		}
	}
}

// runNodes lets the machines act and report, and returns whether any had something to report.
func (w *world) runNodes() bool {
	w.runElections()
	var reports []object.Changeset
	var senders []*machine
	for _, m := range w.nodes {
		if !m.changed && (m.next.IsZero() || m.next.After(w.now)) {
			continue
		}
		m.changed, m.next = false, time.Time{}
		c := object.Changeset{Author: "node/" + m.name, Time: w.now}
		w.updateCondition(m, &c)
		if !m.isSilent() && !m.lags(w.now) && !w.state().Resync(m.name).Undecided() {
			w.runAgent(m, &c)
		}
		if !c.Empty() {
			reports, senders = append(reports, c), append(senders, m)
		}
	}
	if len(reports) == 0 {
		return false
	}
	for i, err := range w.commit(reports) {
		if err != nil { // a claim also writes the former primary, whose node may report at the same moment
			senders[i].changed = true
		}
	}
	return true
}

func (m *machine) wakeAt(t, now time.Time) {
	if t.After(now) && (m.next.IsZero() || t.Before(m.next)) {
		m.next = t
	}
}

// updateCondition does what the leader does with the heartbeats of a node.
func (w *world) updateCondition(m *machine, c *object.Changeset) {
	n, ok := state.Find[*object.Node](w.state(), m.ref())
	if !ok || n.Status.Resync != "" {
		return
	}
	status := n.Status
	condition := m.ownCondition(w.now)
	if m.isSilent() {
		suspected, lost := m.silent.Add(timing.Suspicion), m.silent.Add(nodeTimeout)
		m.wakeAt(suspected, w.now)
		m.wakeAt(lost, w.now)
		switch {
		case w.now.Before(suspected):
			return
		case w.now.Before(lost):
			condition = status.Condition
		default:
			condition = object.NodeLost
		}
	}
	if status.Condition != condition {
		status.Condition, status.Since = condition, w.now
	} else if status.SilentSince.Equal(m.silent) {
		return
	}
	status.SilentSince = m.silent
	c.SetStatus(n, &status)
}

// disconnect cuts a machine off from the masters. Its pods keep running unless it has lost power.
func (m *machine) disconnect(now time.Time, power bool) {
	m.silent, m.changed, m.onlyAgentDown = now, true, false
	if !power {
		m.processes = nil
	}
}

// reconnect ends the silence of a machine. The pods that it has stopped meanwhile can start again.
func (m *machine) reconnect(now time.Time) {
	m.processes = slices.DeleteFunc(m.processes, func(p *process) bool { return m.hasCutOff(p, now) })
	m.silent, m.changed, m.onlyAgentDown = time.Time{}, true, false
	for _, p := range m.processes {
		if p.unaware {
			p.unaware, p.staleUntil = false, now.Add(staleClaimTime)
		}
	}
}

// hasCutOff reports whether the machine has stopped a pod because it cannot reach the masters.
func (m *machine) hasCutOff(p *process, now time.Time) bool {
	return m.isSilent() && p.cutOff > 0 && !now.Before(m.silent.Add(p.cutOff+stopTime))
}

// runAgent starts and stops processes as the pods of a node say, and reports what has changed.
func (w *world) runAgent(m *machine, c *object.Changeset) {
	v := w.state()
	m.processes = slices.DeleteFunc(m.processes, func(x *process) bool {
		p, ok := state.Find[*object.Pod](v, x.pod)
		gone := !ok || p.Created != x.created
		if gone || p.Spec.Stop {
			x.stop(w.now.Add(stopTime))
		}
		m.wakeAt(x.ends, w.now)
		return gone && !x.alive(w.now)
	})
	for p := range v.PodsOn(m.name) {
		if p.Terminal() && !p.Returns() {
			continue
		}
		var x *process
		if i := slices.IndexFunc(m.processes, func(x *process) bool { return x.pod == p.Ref() }); i >= 0 {
			if x = m.processes[i]; x.created != p.Created {
				continue // the earlier pod of this name has to end first
			}
		} else if !p.Spec.Stop && (w.stores.waitsForRefill(p) || w.refusesData(m, p)) {
			if p.Status.Phase != object.PodStarting {
				c.SetStatus(p, &object.PodStatus{Phase: object.PodStarting, Since: w.now})
			}
			continue
		} else if !p.Spec.Stop {
			x = w.startProcess(m, p)
		}
		if x != nil && !x.stopped {
			w.logIn(p, x)
			m.wakeAt(x.running, w.now)
			m.wakeAt(x.ready, w.now)
			m.wakeAt(x.staleUntil, w.now)
			m.wakeAt(x.ends, w.now)
		}
		status := statusOf(v, p, x, w.now)
		if !p.Accepts(&status) {
			continue
		}
		if changesPhase(p, &status) {
			c.SetStatus(p, &status)
			if status.Phase == object.PodSucceeded || status.Ready && !x.finite && !x.broken {
				x.workload = workloadOf(v, p) // it may have been renamed since the start
				w.writeMarkers(x)
			}
		} else if status.Primary != p.Status.Primary {
			status = p.Status
			status.Primary = x.claims(w.now)
			c.SetStatus(p, &status)
		}
	}
	if len(w.programs) > 0 {
		v.AssignRoles(c, m.name)
	}
	for x := range v.VolumesOf(m.ref()) {
		w.markLeftover(m, x)
		w.runTask(m, x, c)
	}
	w.runCopies(m, c)
	w.runPulls(m, c)
}

func (w *world) startProcess(m *machine, p *object.Pod) *process {
	v := w.state()
	t := v.Template(p)
	if t == nil {
		w.require("a bound pod has its template", fmt.Errorf("the template of %s does not exist", p.Ref()))
		return nil
	}
	x := &process{
		row: p, pod: p.Ref(), workload: workloadOf(v, p), created: p.Created, running: w.now.Add(m.startTime),
		locked: setting(v, p, "SERVER") != "",
		broken: w.isBroken(p, t) || w.down[mainImage(t)] || w.failsOnCopy(p), finite: p.IsRun() && !isEndless(v, p) || p.Owner.IsZero() && t.RunsToEnd(),
	}
	x.member = w.joinElection(m, p, t)
	if t.StopWhenCutOff > 0 {
		x.cutOff = max(t.StopWhenCutOff.D(), timing.ShortestLease)
	}
	if mainImage(t) == taskImage && !p.Spec.Completed {
		m.tasks++
	}
	m.download(t, x.running)
	if x.ready = x.running; x.finite {
		x.ends = x.running.Add(w.runTimeOf(p))
	}
	for i := range t.Containers {
		if c := &t.Containers[i]; c.Readiness != nil || c.Startup != nil {
			x.ready = x.running.Add(probeTime)
		}
		for _, mount := range t.Containers[i].Mounts {
			if at := slices.IndexFunc(p.Spec.Volumes, func(y object.PodVolume) bool { return y.Name == mount.Volume }); at >= 0 && !mount.ReadOnly {
				volume, ok := state.Find[*object.PersistentVolume](v, p.Spec.Volumes[at].Ref(p.Namespace))
				x.writes = append(x.writes, writtenVolume{p.Spec.Volumes[at].Source.DataID(), p.Spec.Volumes[at].Source.ID, ok && volume.Spec.Shared, dataPlaceOf(v, p, mount.Path)})
			}
		}
	}
	if x.broken && w.watch != nil {
		w.watch.brokenPods++
	}
	w.require("no volume has two writers", noVolumeHasTwoWriters(w.nodes, x, w.now))
	w.require("a marker in a volume is there at every later start", w.markersAreFound(x))
	w.require("no pod starts before its backup is restored", w.stores.hasItsData(p))
	w.require("a pod starts on the only current copy of its data", w.startsOnNewestData(p))
	w.require("a volume that has been in use does not start empty", w.findsUsedVolumes(m, p))
	w.require("an empty member starts beside one with data", w.hasDonor(p))
	w.require("a volume gets the files of a container that has ended on its node", w.copyNotes(m, p))
	for _, mount := range p.Spec.Volumes {
		m.keep(mount.Source)
	}
	m.processes = append(m.processes, x)
	return x
}

// isBroken reports whether a pod fails: because of its image, or of a config map or secret.
func (w *world) isBroken(p *object.Pod, t *object.PodTemplate) bool {
	for of, digest := range p.Versions(t) {
		kind, name, _ := strings.Cut(of, "/")
		name = object.ContentName(object.Ref{Kind: object.Kind(kind), Name: name}, digest)
		c, ok := state.Find[*object.Content](w.state(), object.Ref{Kind: object.KindContent, Namespace: p.Namespace, Name: name})
		if !ok || c.Spec.Data["MODE"] == brokenVersion || c.Spec.Keys["MODE"].Digest == w.masters.keys.Digest(brokenVersion) {
			return true
		}
	}
	return hasBrokenImage(t)
}

// changesPhase reports whether a status gives a pod another phase, readiness or reason.
func changesPhase(p *object.Pod, s *object.PodStatus) bool {
	return s.Phase != p.Status.Phase || s.Ready != p.Status.Ready || s.Reason != p.Status.Reason
}

// statusOf returns what a node reports of a pod; x is nil if the pod never started.
func statusOf(v *state.Snapshot, p *object.Pod, x *process, now time.Time) object.PodStatus {
	s := object.PodStatus{Since: now, Started: p.Status.Started, Address: fmt.Sprintf("10.64.%d.%d", p.Created/250%250, p.Created%250+2)}
	s.Primary = x.claims(now)
	container := object.ContainerStatus{State: "running"}
	switch {
	case x == nil, x.stopped && !x.alive(now):
		s.Phase, container.State = object.PodStopped, "exited"
	case x.stopped:
		s.Phase = object.PodStopping
	case now.Before(x.running):
		s.Phase, container.State = object.PodStarting, "waiting"
	case !x.alive(now) && x.broken:
		s.Phase, container.State, container.ExitCode = object.PodFailed, "exited", 1
	case !x.alive(now):
		s.Phase, container.State, container.Finished = object.PodSucceeded, "exited", now
	case outcomeOf(v, p, x) != "":
		s.Conclude(outcomeOf(v, p, x))
		container.State = "exited"
	case x.broken && !x.finite, x.crashes:
		s.Phase, s.Reason, s.Started = object.PodRunning, object.ReasonCrashLoop, x.running
		container = object.ContainerStatus{State: "waiting", Reason: s.Reason, Restarts: 3, ExitCode: 1}
	default:
		s.Phase, s.Started = object.PodRunning, x.running
		if s.Ready = !now.Before(x.ready) && !x.locked; s.Ready {
			s.ReadySince = x.ready
		}
	}
	if t := v.Template(p); t != nil && changesPhase(p, &s) {
		for i := range t.Containers {
			container.Name, container.Image, container.Ready, container.Started = t.Containers[i].Name, t.Containers[i].Image, s.Ready, s.Started
			s.Containers = append(s.Containers, container)
		}
	}
	return s
}
