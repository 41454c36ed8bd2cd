package fake

import (
	"cmp"
	"context"
	"hash/fnv"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// Masters is the part of the control plane that a node uses; agent.Masters describes its methods.
type Masters interface {
	WatchPods(ctx context.Context, node string, since uint64, each func(object.WatchEvent) error) error
	WatchVolumes(ctx context.Context, node string, since uint64, each func(object.WatchEvent) error) error
	Report(ctx context.Context, r object.Report) (object.ReportAnswer, error)
	Reveal(ctx context.Context, namespace, name string) (object.Revealed, error)
}

// Config configures a fake node. Only Name and Masters are required. By default it has 4 cores, 8
// GiB and 110 pods, and every image starts immediately.
type Config struct {
	Name    string
	Masters Masters
	Labels  map[string]string
	Status  object.NodeStatus // status of the node; missing fields get defaults
	Script  Script
	// Otherwise returns the behavior of a container whose image is not in the script; optional. finite says that
	// its pod is meant to run to an end, as that of a job.
	Otherwise func(c *object.Container, finite bool) Behavior
	// Reveal makes the node fetch the contents that a pod reads before it starts it, as a real one
	// does.
	Reveal bool
	// Network makes the node watch and acknowledge the cluster's network, and delay the end of a pod
	// until the other nodes have done so, as a real one does; optional.
	Network Network
	// Election is shared by the nodes of a cluster. Without it, the pods of this node elect primaries among themselves.
	Election Election
}

// Script has the behavior of containers by image reference, as in the pod template; "" is for all
// other images.
type Script map[string]Behavior

// Behavior says how containers of one image behave. By default they start immediately, are ready
// immediately and run until they are stopped.
type Behavior struct {
	Pull     time.Duration // duration of the pull
	Missing  bool          // the registry has no such image
	Full     bool          // the node's disk has no space for the image
	Content  string        // content behind its tag; default: its name
	Password string        // password that the registry requires
	Start    time.Duration // time from image to running
	Ready    time.Duration // time from running to ready
	NotReady bool          // never becomes ready
	// Crash ends the container with ExitCode (1 if 0) this long after each start; CrashTimes limits
	// how often, 0 means always.
	Crash      time.Duration
	CrashTimes int
	ExitCode   int
	OOM        bool     // the reason for the crash is the memory limit
	Log        []string // its last lines of output
	// Exit ends the container with exit code 0 this long after its start.
	Exit time.Duration
	Stop time.Duration // time from the stop signal to the exit, at most the grace period
	// Writes is the size of the data that a pod has in each of its persistent volumes once it is
	// ready; default 1 MiB.
	Writes object.Bytes
	// Uses is the CPU and memory that the container uses, as reported for autoscaling.
	Uses object.Resource
}

// Node is a fake node. Call Run once; Behave can change its script meanwhile.
type Node struct {
	cfg Config

	mu     sync.Mutex
	script Script
	pods   map[object.Ref]*pod
	dirty  map[object.Ref]struct{}
	frozen bool
	held   bool // see HoldVolumes
	wake   chan struct{}
	nextIP uint32
	timers sync.WaitGroup
	files  files
	data   volumes

	network network
}

// pod is one incarnation of a pod on the node; guarded by Node.mu.
type pod struct {
	created uint64
	row     *object.Pod // as the masters first sent it
	owner   object.Ref  // the current one, which a rename changes
	status  object.PodStatus
	spec    *object.PodTemplate
	cancel  context.CancelFunc
	stop    chan struct{} // closed when the pod has to stop
	volumes []object.PodVolume
	stopped bool
	finite  bool // see Config.Otherwise
}

// New returns a fake node that has not started yet.
func New(c Config) *Node {
	s := &c.Status
	if s.CPU == 0 {
		s.CPU = 4000
	}
	if s.Memory == 0 {
		s.Memory = 8 << 30
	}
	if s.Pods == 0 {
		s.Pods = 110
	}
	s.Condition = cmp.Or(s.Condition, object.NodeReady)
	if s.Attributes == nil {
		s.Attributes = map[string]string{"os": "linux", "arch": "amd64", object.FormatAttribute: strconv.Itoa(object.Format)}
	}
	if c.Election == nil {
		c.Election = &MemoryElection{}
	}
	h := fnv.New32a()
	h.Write([]byte(c.Name))
	return &Node{
		cfg: c, script: maps.Clone(c.Script), pods: map[object.Ref]*pod{}, dirty: map[object.Ref]struct{}{},
		wake: make(chan struct{}, 1), nextIP: h.Sum32() & 0x00ffff00, data: newVolumes(),
	}
}

// Name returns the node's name.
func (n *Node) Name() string { return n.cfg.Name }

// Behave changes how containers of an image behave from their next start on.
func (n *Node) Behave(image string, b Behavior) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.script == nil {
		n.script = Script{}
	}
	n.script[image] = b
}

// Freeze stops all reports and heartbeats of the node until it is called with false: it simulates a
// lost node whose pods keep running.
func (n *Node) Freeze(silent bool) {
	n.mu.Lock()
	n.frozen = silent
	n.mu.Unlock()
	n.kick()
}

// HoldVolumes withholds the reports about volumes until it is called with false: it simulates a healthy node whose
// volume tasks take long.
func (n *Node) HoldVolumes(held bool) {
	n.mu.Lock()
	n.held = held
	n.mu.Unlock()
	n.kick()
}

// Pods returns the status of every pod on the node.
func (n *Node) Pods() map[object.Ref]object.PodStatus {
	n.mu.Lock()
	defer n.mu.Unlock()
	out := make(map[object.Ref]object.PodStatus, len(n.pods))
	for r, p := range n.pods {
		out[r] = p.status
	}
	return out
}

// Run runs the node with all its goroutines until ctx ends. It retries failed connections.
func (n *Node) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var wg sync.WaitGroup
	wg.Go(func() { n.watch(ctx) })
	wg.Go(func() { n.report(ctx) })
	wg.Go(func() { n.watchVolumes(ctx) })
	if n.cfg.Network != nil {
		wg.Go(func() { n.watchNetwork(ctx) })
	}
	wg.Wait()
	n.timers.Wait()
	return ctx.Err()
}

// pause waits for d plus a part that depends on the node's name, so that thousands of nodes do not
// reconnect at the same moment; it returns false if ctx ends first.
func (n *Node) pause(ctx context.Context, d time.Duration) bool {
	h := fnv.New32a()
	h.Write([]byte(n.cfg.Name))
	d += d / 4 * time.Duration(h.Sum32()%1024) / 1024
	return sleep(ctx, d)
}

func sleep(ctx context.Context, d time.Duration) bool {
	if d <= 0 {
		return ctx.Err() == nil
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-t.C:
		return true
	}
}

func (n *Node) watch(ctx context.Context) {
	var since uint64
	var listed map[object.Ref]bool // the objects listed so far by a new watch
	for ctx.Err() == nil {
		if since == 0 {
			listed = map[object.Ref]bool{}
		}
		err := n.cfg.Masters.WatchPods(ctx, n.cfg.Name, since, func(e object.WatchEvent) error {
			switch e.Op {
			case object.WatchCreate, object.WatchUpdate:
				if p, ok := e.Object.Object.(*object.Pod); ok {
					if listed != nil {
						listed[e.Ref] = true
					}
					n.updatePod(ctx, p)
				}
			case object.WatchDelete:
				n.removePod(e.Ref)
			case object.WatchSynced:
				for _, r := range n.refs() {
					if listed != nil && !listed[r] {
						n.removePod(r)
					}
				}
				listed = nil
			}
			since = e.Index
			return nil
		})
		if object.IsCode(err, object.CodeGone) {
			since = 0
			continue
		}
		if listed != nil { // the connection ended in the middle of the list
			since = 0
		}
		if !n.pause(ctx, time.Second) {
			return
		}
	}
}

func (n *Node) refs() []object.Ref {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.SortedFunc(maps.Keys(n.pods), object.Ref.Compare)
}

// updatePod adds or updates a pod from the masters.
func (n *Node) updatePod(ctx context.Context, d *object.Pod) {
	n.mu.Lock()
	defer n.mu.Unlock()
	ref := d.Ref()
	p := n.pods[ref]
	if p != nil && p.created != d.Created {
		p.cancel()
		p = nil
	}
	if p == nil {
		if d.Terminal() && !d.Returns() {
			return
		}
		ctx, cancel := context.WithCancel(ctx)
		p = &pod{created: d.Created, row: d, spec: d.Spec.Pod, volumes: d.Spec.Volumes, cancel: cancel, stop: make(chan struct{})}
		p.finite = d.IsRun() || d.Owner.IsZero() && p.spec != nil && p.spec.RunsToEnd()
		if d.Status.Phase == object.PodRunning {
			p.status = d.Status // only the node was restarted, not the pod
		}
		n.pods[ref] = p
		n.timers.Go(func() { n.live(ctx, ref, p) })
	}
	p.owner = d.Owner
	if d.Status.Phase == object.PodLost && d.Returns() && p.status.Phase != "" {
		n.mark(ref) // the masters had given it up
	}
	if d.Spec.Stop && !p.stopped {
		p.stopped = true
		close(p.stop)
	}
}

func (n *Node) removePod(ref object.Ref) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if p := n.pods[ref]; p != nil {
		p.cancel()
		delete(n.pods, ref)
		delete(n.dirty, ref)
	}
}

// update changes a pod's status and queues it for the next report.
func (n *Node) update(ref object.Ref, p *pod, change func(*object.PodStatus)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	before := p.status
	s := p.status
	s.Containers = slices.Clone(s.Containers)
	change(&s)
	if s.Phase != before.Phase || s.Reason != before.Reason {
		s.Since = now()
	}
	p.status = s
	if n.pods[ref] == p {
		n.mark(ref)
	}
}

func (n *Node) mark(ref object.Ref) {
	n.dirty[ref] = struct{}{}
	n.kick()
}

// setReady makes a pod ready. If the script does not make it exit (lives), and it has no readiness
// probe, its time of readiness is set back far enough that rollouts do not wait for it.
func (n *Node) setReady(ref object.Ref, p *pod, lives bool) {
	s := p.status
	if s.Ready || s.Phase != object.PodRunning {
		return
	}
	s.Ready, s.ReadySince = true, now()
	if lives {
		s.ReadySince = s.ReadySince.Add(-p.spec.MinReadyTime().D())
	}
	s.Containers = slices.Clone(s.Containers)
	for i := range s.Containers {
		s.Containers[i].Ready = true
	}
	p.status = s
	n.writeVolumes(ref, p)
	n.mark(ref)
}

func (n *Node) kick() {
	select {
	case n.wake <- struct{}{}:
	default:
	}
}

func now() time.Time { return time.Now().UTC().Round(0) }

// report sends changes immediately, and otherwise a heartbeat periodically.
func (n *Node) report(ctx context.Context) {
	heartbeat := 5 * time.Second
	first, resync, measure, trust := true, false, false, 0
	var scan object.History
	for ctx.Err() == nil {
		r, frozen := n.batch(first || resync)
		r.Trust = trust  // its pods have no credentials to renew
		r.Scanned = scan // it has only the data that the masters know
		if resync {
			r.Inventory = n.inventory()
		}
		if measure {
			r.Load = n.load()
		}
		if !frozen {
			answer, err := n.cfg.Masters.Report(ctx, r)
			if err != nil {
				n.unbatch(r)
				if !n.pause(ctx, time.Second) {
					return
				}
				continue
			}
			first, resync, measure, trust = false, answer.Resync, answer.Measure, answer.Trust
			scan = answer.Scan
			n.data.found(answer.Storage)
			if answer.Heartbeat > 0 {
				heartbeat = answer.Heartbeat.D()
			}
		}
		t := time.NewTimer(heartbeat)
		if measure {
			t.Reset(min(heartbeat, object.LoadPeriod))
		}
		if resync || scan != "" {
			t.Reset(min(heartbeat, 200*time.Millisecond))
		}
		select {
		case <-ctx.Done():
		case <-n.wake:
			if n.cfg.Network != nil {
				sleep(ctx, gather)
			}
		case <-t.C:
		}
		t.Stop()
	}
}

// inventory returns all pods for masters that were recovered from an older state.
func (n *Node) inventory() *object.Inventory {
	n.mu.Lock()
	defer n.mu.Unlock()
	var all object.Inventory
	for _, ref := range slices.SortedFunc(maps.Keys(n.pods), object.Ref.Compare) {
		p := n.pods[ref]
		row := *p.row
		row.Spec.Stop = p.stopped
		all.Add(&row, p.status)
	}
	return &all
}

func (n *Node) batch(first bool) (object.Report, bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	r := object.Report{Node: n.cfg.Name, Applied: n.network.applied.Load()}
	if n.frozen {
		return r, true
	}
	if first {
		s := n.cfg.Status
		r.Status, r.Labels = &s, n.cfg.Labels
	}
	for _, ref := range slices.SortedFunc(maps.Keys(n.dirty), object.Ref.Compare) {
		p := n.pods[ref]
		r.Pods = append(r.Pods, object.PodReport{Ref: ref, Created: p.created, Status: p.status})
	}
	clear(n.dirty)
	if !n.held {
		r.Volumes = n.data.changed()
	}
	return r, false
}

// unbatch queues again what could not be delivered.
func (n *Node) unbatch(r object.Report) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.data.requeue(r.Volumes)
	for _, x := range r.Pods {
		if p := n.pods[x.Ref]; p != nil && p.created == x.Created {
			n.dirty[x.Ref] = struct{}{}
		}
	}
}

// address returns an address that no other pod of the node has.
func (n *Node) address() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.nextIP++
	return "10." + strconv.Itoa(int(n.nextIP>>16&0xff)) + "." + strconv.Itoa(int(n.nextIP>>8&0xff)) + "." + strconv.Itoa(int(n.nextIP&0xff))
}

func (n *Node) behavior(image string) Behavior {
	n.mu.Lock()
	defer n.mu.Unlock()
	if b, ok := n.script[image]; ok {
		return b
	}
	return n.script[""]
}

// behaviorOf returns the behavior of a container of a pod.
func (n *Node) behaviorOf(p *pod, c *object.Container) Behavior {
	n.mu.Lock()
	_, scripted := n.script[c.Image]
	n.mu.Unlock()
	if scripted || n.cfg.Otherwise == nil {
		return n.behavior(c.Image)
	}
	return n.cfg.Otherwise(c, p.finite)
}
