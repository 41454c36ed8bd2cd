package agent

import (
	"context"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/timing"
	"github.com/berthdev/berth/node/agent/internal/samples"
)

// gather is how long a report is delayed after the first change, so that the statuses of pods that
// start together become one entry of the masters' log. trackReadiness can end the delay.
const gather = 15 * time.Millisecond

// noViewYet is what a node with a proxy acknowledges until it has applied a view from the masters. Index 0 would mean
// that it has no proxy. Pods on other nodes would then stop, although the rules of an earlier agent still lead to them.
const noViewYet = 1

// resyncPause is the time between reports while the masters ask for the inventory.
const resyncPause = 500 * time.Millisecond

// reporter sends statuses to the masters in batches, one request at a time, and a heartbeat if
// nothing has changed. Statuses that could not be sent stay queued until they are sent or replaced
// by newer ones.
type reporter struct {
	samples  samples.Recorder
	requests func() map[object.Ref]object.Sample // Config.Requests
	paths    func() []object.PathSample          // Config.Paths
	visited  <-chan struct{}                     // Config.Visited

	node    string
	labels  map[string]string
	masters Masters
	log     *slog.Logger

	mu      sync.Mutex
	pods    map[object.Ref]*reportEntry
	volumes map[object.Ref]object.VolumeReport
	pulls   map[object.Ref]object.ImagePullReport
	found   []object.FoundVolume // to send; the next scan finds it again if that fails
	status  *object.NodeStatus   // to send
	last    *object.NodeStatus   // last one sent
	newest  *object.NodeStatus   // last one set, which may be on its way
	applied uint64               // see object.Report
	retired bool                 // the node sends no more requests to pods
	events  []object.NodeEvent
	wake    chan struct{}
	first   bool
	silence error     // error of the last request
	answer  time.Time // start time of the last request that succeeded
	format  int       // the format that all masters support; 0 if they have not said
	storage bool      // they have volumes or volume classes for this node

	ready    map[object.Ref]bool
	unready  map[object.Ref]bool // pods that are starting, or running but not ready
	gathered chan struct{}       // has an element if the last of them has become ready since the last report

	trust     podTrust
	freshness freshness

	measures bool          // the leader has asked for the node's load
	asked    chan struct{} // has an element if it has just begun to ask
	load     *object.Load  // to send

	traffic *traffic // nil if the node has no ingress; used only by run
	resync  bool     // the masters have asked for the inventory; used only by run

	inventory func() *object.Inventory // optional

	scan, scanned object.History // what the masters ask for, and what found answers; guarded by mu
	rescan        func()         // optional
	repeatPods    func()         // queues the statuses of all pods again
	masterList    func([]string) // receives the addresses of all masters; optional
}

// reportEntry is a queued status with the channels of those who wait until it is sent.
type reportEntry struct {
	report  object.PodReport
	waiters []chan struct{}
}

func newReporter(node string, labels map[string]string, m Masters, log *slog.Logger) *reporter {
	return &reporter{node: node, labels: labels, masters: m, log: log, freshness: freshness{news: make(chan struct{}, 1)},
		pods: map[object.Ref]*reportEntry{}, volumes: map[object.Ref]object.VolumeReport{}, answer: time.Now(), wake: make(chan struct{}, 1), first: true,
		pulls: map[object.Ref]object.ImagePullReport{}, ready: map[object.Ref]bool{}, unready: map[object.Ref]bool{}, gathered: make(chan struct{}, 1), asked: make(chan struct{}, 1)}
}

// put queues a pod's status. The channel is closed when the masters have stored it, or a later one.
func (r *reporter) put(p object.PodReport) <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	e := r.pods[p.Ref]
	if e == nil {
		e = &reportEntry{}
		r.pods[p.Ref] = e
	}
	done := make(chan struct{})
	e.report = p
	e.waiters = append(e.waiters, done)
	r.kick()
	r.trackReadiness(p)
	return done
}

// trackReadiness ends the delay of the next report when the last unready pod becomes ready, because no further
// statuses are to be expected. It also does when a pod stops being ready, because that pod gets requests until the
// masters know. r.mu is held.
func (r *reporter) trackReadiness(p object.PodReport) {
	s := p.Status
	isUnready := !s.Ready && !hasFinished(s) && (s.Phase == object.PodStarting || s.Phase == object.PodRunning)
	hasFailed := isUnready && r.ready[p.Ref]
	isLastToStart := s.Ready && r.unready[p.Ref] && len(r.unready) == 1
	delete(r.ready, p.Ref)
	delete(r.unready, p.Ref)
	switch {
	case isUnready:
		r.unready[p.Ref] = true
	case s.Ready:
		r.ready[p.Ref] = true
	}
	if hasFailed || isLastToStart {
		select {
		case r.gathered <- struct{}{}:
		default:
		}
	}
}

// forget removes the queued status of a deleted pod.
func (r *reporter) forget(ref object.Ref, created uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.ready, ref)
	delete(r.unready, ref)
	if e := r.pods[ref]; e != nil && e.report.Created == created {
		e.release()
		delete(r.pods, ref)
	}
}

// pending reports whether a status of the pod is queued.
func (r *reporter) pending(ref object.Ref) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.pods[ref] != nil
}

// setStatus queues the node's own status if it has changed.
func (r *reporter) setStatus(s object.NodeStatus) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if have := r.newest; have != nil && have.Condition == s.Condition && have.Message == s.Message && have.Address == s.Address && have.Network == s.Network &&
		have.CPU == s.CPU && have.Memory == s.Memory && have.Pods == s.Pods && maps.Equal(have.Attributes, s.Attributes) &&
		slices.Equal(have.SnapshotClasses, s.SnapshotClasses) && reflect.DeepEqual(have.KeptFiles, s.KeptFiles) &&
		maps.Equal(have.Room, s.Room) && maps.Equal(have.Trouble, s.Trouble) && slices.Equal(have.Images, s.Images) && reflect.DeepEqual(have.Devices, s.Devices) {
		return
	}
	r.status, r.newest = &s, &s
	r.kick()
}

// resume sets the time of the last answer from the checkpoint.
func (r *reporter) resume(answer time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !answer.IsZero() && answer.Before(r.answer) {
		r.answer = answer
	}
}

// lastAnswer returns the start time of the last request that the masters answered; before the first
// one, the time when the agent started.
func (r *reporter) lastAnswer() time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.answer
}

// knows reports whether all masters support a format.
func (r *reporter) knows(format int) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.format >= format
}

// reportedNotReady reports whether the last node status was not ready.
func (r *reporter) reportedNotReady() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	have := r.last
	if r.status != nil {
		have = r.status
	}
	return have != nil && have.Condition != object.NodeReady
}

// setApplied notes the index of the applied network view. If it is urgent or the first, it is reported at once,
// since a pod may be waiting for it.
func (r *reporter) setApplied(index uint64, urgent bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	isFirst := r.applied == noViewYet && index != noViewYet
	r.applied = index // it may be lower after a recovery
	r.freshness.advance(index)
	if urgent || isFirst {
		r.kick()
	}
}

// retire tells the masters not to wait for acknowledgements of this node any more.
func (r *reporter) retire() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.retired = true
}

// eventsKept limits the events that are queued while the masters do not answer.
const eventsKept = 64

// addEvent queues an event of the node, unless the same one is queued already.
func (r *reporter) addEvent(e object.NodeEvent) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if slices.Contains(r.events, e) || len(r.events) >= eventsKept {
		return
	}
	r.events = append(r.events, e)
	r.kick()
}

func (r *reporter) kick() {
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

func (e *reportEntry) release() {
	for _, w := range e.waiters {
		close(w)
	}
	e.waiters = nil
}

// run sends reports until ctx ends, and then a last one: the final statuses of pods when the node
// is purged.
func (r *reporter) run(ctx context.Context) {
	defer r.sendLast(ctx)
	heartbeat := timing.Heartbeat
	format := -1 // of the masters
	retry := doubling(250*time.Millisecond, timing.Heartbeat)
	for {
		began := time.Now()
		answer, err := r.send(ctx)
		var wait time.Duration
		if err != nil {
			if ctx.Err() != nil {
				return
			}
			wait = retry.NextBackOff()
			if !isRefusal(err) {
				wait = min(wait, timing.SecondTry)
			}
		} else {
			retry.Reset()
			if format >= 0 && answer.Format > format {
				r.repeat()
			}
			format = answer.Format
			r.freshness.demand(answer.NetworkIndex)
			r.trust.announce(answer.Trust)
			if answer.Scan != "" && !answer.Resync && r.rescan != nil {
				r.rescan()
			}
			if r.masterList != nil {
				r.masterList(answer.Masters)
			}
			if d := answer.Heartbeat.D(); d > 0 {
				heartbeat = d
			}
			wait = heartbeat - time.Since(began) // a slow answer must not delay the next heartbeat
			if r.resync = answer.Resync && r.inventory != nil; r.resync {
				wait = min(wait, resyncPause)
			}
		}
		t := time.NewTimer(wait)
		select {
		case <-ctx.Done():
			t.Stop()
			return
		case <-t.C:
		case <-unlessFailed(err, r.visited):
			t.Stop()
		case <-unlessFailed(err, r.wake):
			t.Reset(gather)
			select {
			case <-ctx.Done():
				return
			case <-t.C:
			case <-r.gathered:
			}
		}
	}
}

// isRefusal reports whether the masters have rejected the node's credentials.
func isRefusal(err error) bool {
	return object.IsCode(err, object.CodeForbidden) || object.IsCode(err, object.CodeUnauthorized)
}

// repeat queues all statuses again, because the masters may have others: they store fields of a new
// format only once all of them support it, and a restored snapshot has older statuses.
func (r *reporter) repeat() {
	r.mu.Lock()
	r.status = r.newest
	r.kick()
	r.mu.Unlock()
	if r.repeatPods != nil {
		r.repeatPods()
	}
}

func (r *reporter) sendLast(ctx context.Context) {
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	if _, err := r.send(last); err != nil {
		r.log.Debug("cannot send the last report", "error", err)
	}
}

// unlessFailed returns a wake-up channel, or nil after an error: then only the retry delay counts.
func unlessFailed(err error, wake <-chan struct{}) <-chan struct{} {
	if err != nil {
		return nil
	}
	return wake
}

func (r *reporter) send(ctx context.Context) (object.ReportAnswer, error) {
	began := time.Now()
	r.mu.Lock()
	report := object.Report{Node: r.node, Status: r.status, Applied: r.applied, Time: now(), Events: r.events, Trust: r.trust.reached()}
	if r.retired {
		report.Applied = 0
	}
	if r.first {
		report.Labels = r.labels
	}
	if report.Status == nil && (r.first || r.resync) {
		report.Status = r.last
	}
	report.Found, report.Scanned, r.found, r.scanned = r.found, r.scanned, nil, ""
	report.Load, r.load = r.load, nil
	for _, signal := range []chan struct{}{r.wake, r.gathered} { // this report has all that they announce
		select {
		case <-signal:
		default:
		}
	}
	sent := r.pods
	r.pods = map[object.Ref]*reportEntry{}
	volumes := maps.Clone(r.volumes)
	report.Pulls = slices.Collect(maps.Values(r.pulls))
	status := r.status
	r.status = nil
	takesSamples := r.format >= object.StatisticsSince
	var paths func() []object.PathSample
	if r.format >= object.PathsSince {
		paths = r.paths
	}
	r.mu.Unlock()
	if r.resync {
		report.Inventory = r.inventory()
	}
	if r.traffic != nil {
		report.Traffic = r.traffic.next(report.Time)
	}
	if r.requests != nil {
		r.samples.CountRequests(report.Time, r.requests())
	}
	if takesSamples {
		report.Statistics = r.samples.Next(report.Time, paths)
	}

	for _, ref := range slices.SortedFunc(maps.Keys(sent), object.Ref.Compare) {
		report.Pods = append(report.Pods, sent[ref].report)
	}
	for _, ref := range slices.SortedFunc(maps.Keys(volumes), object.Ref.Compare) {
		report.Volumes = append(report.Volumes, volumes[ref])
	}
	answer, err := r.masters.Report(ctx, report)

	r.mu.Lock()
	defer r.mu.Unlock()
	if err == nil {
		wasAway := r.silence != nil || time.Since(r.answer) > absence
		r.answer, r.format, r.storage = began, answer.Format, r.storage || answer.Storage
		for ref, v := range volumes { // so far they counted as being sent
			if object.Digest(r.volumes[ref]) == object.Digest(v) {
				delete(r.volumes, ref)
			}
		}
		maps.DeleteFunc(r.pulls, func(_ object.Ref, x object.ImagePullReport) bool { return slices.Contains(report.Pulls, x) })
		r.traffic.delivered()
		r.samples.Delivered()
		r.scan = answer.Scan
		r.setMeasures(answer.Measure)
		for _, e := range sent {
			e.release()
		}
		r.first = false
		r.events = r.events[len(report.Events):]
		if status != nil {
			r.last = status
		}
		if r.silence != nil {
			r.log.Info("the masters answer again")
		}
		if wasAway && r.status == nil { // they may have marked the node as lost
			r.status = r.last
			r.kick()
		}
		r.silence = nil
		return answer, nil
	}
	if r.silence == nil && ctx.Err() == nil {
		r.log.Warn("cannot report to the masters; pods keep running", "error", err)
		if isRefusal(err) {
			r.log.Warn("if this node was removed, or its certificate has expired or is of a retired CA, " + object.RejoinNode(r.node))
		}
	}
	r.silence = err
	if status != nil && r.status == nil {
		r.status = status
	}
	for ref, e := range sent {
		if newer := r.pods[ref]; newer != nil {
			newer.waiters = append(newer.waiters, e.waiters...)
		} else {
			r.pods[ref] = e
		}
	}
	return answer, err
}
