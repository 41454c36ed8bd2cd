package agent_test

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// masters is a control plane in memory with one table: the pods of one node.
type masters struct {
	mu       sync.Mutex
	index    uint64
	pods     map[object.Ref]*object.Pod
	log      []object.WatchEvent
	changed  chan struct{}
	contents map[string]map[string]string
	binary   map[string]map[string]object.Binary
	node     object.NodeStatus
	labels   map[string]string
	away     bool
	deaf     bool // watches go on, reports fail
	restored bool // a snapshot: watches start again
	format   int  // that all masters know
	reports  int
	history  map[object.Ref][]object.PodStatus
	reads    int
	report   object.Report                // the last one
	events   []object.NodeEvent           // all reported events
	network  chan object.WatchEvent       // lines of WatchNetwork
	left     chan struct{}                // closed: AwaitLeft returns
	asked    []object.Ref                 // whom AwaitLeft was asked for
	api      []string                     // where the masters are
	storage  map[object.Ref]object.Object // persistent volumes of the node, and classes
	stored   []object.WatchEvent          // lines of WatchVolumes
	measured []object.VolumeReport        // all that came

	leftError    error // AwaitLeft returns it at once
	networkIndex atomic.Uint64
}

func newMasters() *masters {
	return &masters{pods: map[object.Ref]*object.Pod{}, changed: make(chan struct{}),
		contents: map[string]map[string]string{}, history: map[object.Ref][]object.PodStatus{},
		network: make(chan object.WatchEvent), left: make(chan struct{}), storage: map[object.Ref]object.Object{}}
}

var errAway = errors.New("connection refused")

func (m *masters) publish(op object.WatchOp, p *object.Pod) {
	e := object.WatchEvent{Index: m.index, Op: op, Ref: p.Ref()}
	if op != object.WatchDelete {
		c := *p
		e.Object = object.Any{Object: &c}
	}
	m.log = append(m.log, e)
	m.wake()
}

func (m *masters) wake() {
	close(m.changed)
	m.changed = make(chan struct{})
}

// setAway cuts the node off, watches included.
func (m *masters) setAway(away bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.away = away
	m.wake()
}

// setDeaf makes reports fail.
func (m *masters) setDeaf(deaf bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.deaf = deaf
}

func (m *masters) WatchPods(ctx context.Context, _ string, since uint64, each func(object.WatchEvent) error) error {
	m.mu.Lock()
	if m.away {
		m.mu.Unlock()
		return errAway
	}
	var first []object.WatchEvent
	if since == 0 {
		for _, ref := range slices.SortedFunc(maps.Keys(m.pods), object.Ref.Compare) {
			c := *m.pods[ref]
			first = append(first, object.WatchEvent{Index: m.index, Op: object.WatchCreate, Ref: ref, Object: object.Any{Object: &c}})
		}
		first = append(first, object.WatchEvent{Index: m.index, Op: object.WatchSynced})
		since = m.index
	}
	m.mu.Unlock()
	for _, e := range first {
		if err := each(e); err != nil {
			return err
		}
	}
	for {
		m.mu.Lock()
		var batch []object.WatchEvent
		for _, e := range m.log {
			if e.Index > since {
				batch = append(batch, e)
			}
		}
		changed, away, restored := m.changed, m.away, m.restored
		m.restored = false
		m.mu.Unlock()
		if restored {
			return object.Errorf(object.CodeGone, object.Ref{}, "the state was replaced")
		}
		if away {
			return errAway
		}
		for _, e := range batch {
			if err := each(e); err != nil {
				return err
			}
			since = e.Index
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-changed:
		}
	}
}

func (m *masters) WatchNetwork(ctx context.Context, _ uint64, each func(object.WatchEvent) error) error {
	for {
		m.mu.Lock()
		changed, away := m.changed, m.away
		m.mu.Unlock()
		if away {
			return errAway
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-changed:
		case e := <-m.network:
			if err := each(e); err != nil {
				return err
			}
		}
	}
}

func (m *masters) AwaitLeft(ctx context.Context, pod object.Ref, _ uint64) error {
	m.mu.Lock()
	m.asked = append(m.asked, pod)
	left, err := m.left, m.leftError
	m.mu.Unlock()
	if err != nil {
		return err
	}
	select {
	case <-left:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (m *masters) Report(_ context.Context, r object.Report) (object.ReportAnswer, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.away || m.deaf {
		return object.ReportAnswer{}, errAway
	}
	m.reports++
	m.report = r
	m.events = append(m.events, r.Events...)
	if r.Status != nil {
		m.node = *r.Status
	}
	if m.labels == nil { // as the masters do: labels of later reports change nothing
		m.labels = r.Labels
	}
	for _, x := range r.Volumes {
		m.measured = append(m.measured, x)
		if v, ok := m.storage[x.Ref].(*object.PersistentVolume); ok && v.Spec.Source.ID == x.ID {
			c := v.Clone().(*object.PersistentVolume)
			c.Status.Data = x.Data
			m.store(c)
		}
	}
	for _, x := range r.Pods {
		p := m.pods[x.Ref]
		if p == nil || p.Created != x.Created {
			continue
		}
		m.index++
		c := *p
		c.Status, c.StatusVersion = x.Status, m.index
		m.pods[x.Ref] = &c
		m.history[x.Ref] = append(m.history[x.Ref], x.Status)
		m.publish(object.WatchUpdate, &c)
	}
	return object.ReportAnswer{Index: m.index, Heartbeat: object.Duration(5 * time.Second), Format: m.format, Storage: len(m.storage) > 0, Masters: m.api, NetworkIndex: m.networkIndex.Load()}, nil
}

func (m *masters) Reveal(_ context.Context, namespace, name string) (object.Revealed, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.away {
		return object.Revealed{}, errAway
	}
	m.reads++
	if name == replacedContent {
		return object.Revealed{}, object.Errorf(object.CodeForbidden, object.Ref{}, "no pod on node n1 reads it")
	}
	d, ok := m.contents[namespace+"/"+name]
	if !ok {
		return object.Revealed{}, object.Errorf(object.CodeNotFound, object.Ref{Kind: object.KindContent, Namespace: namespace, Name: name}, "does not exist")
	}
	return object.Revealed{Data: d, Binary: m.binary[namespace+"/"+name]}, nil
}

// create binds a new pod to the node and returns its reference; more changes it before.
func (m *masters) create(name string, t object.PodTemplate, more ...func(*object.Pod)) object.Ref {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.index++
	if t.Grace == 0 {
		t.Grace = object.Duration(5 * time.Second)
	}
	if t.Restart == "" {
		t.Restart = "always"
	}
	for i := range t.Containers {
		if t.Containers[i].Pull == "" {
			t.Containers[i].Pull = "missing"
		}
	}
	p := &object.Pod{Meta: object.Meta{Kind: object.KindPod, Namespace: "default", Name: name, Created: m.index, Version: m.index},
		Spec: object.PodSpec{Pod: &t, Node: "n1"}}
	for _, f := range more {
		f(p)
	}
	m.pods[p.Ref()] = p
	m.publish(object.WatchCreate, p)
	return p.Ref()
}

// stop asks for the pod's end.
func (m *masters) stop(ref object.Ref) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.index++
	c := *m.pods[ref]
	c.Spec.Stop, c.Spec.StopWhy = true, "scaled in"
	m.pods[ref] = &c
	m.publish(object.WatchUpdate, &c)
}

// relabel gives the pod other labels.
func (m *masters) relabel(ref object.Ref, labels map[string]string) {
	m.edit(ref, func(p *object.Pod) { p.Labels, p.Version = labels, p.Version+1 })
}

// edit changes the object like a write of another client.
func (m *masters) edit(ref object.Ref, change func(*object.Pod)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.index++
	c := *m.pods[ref]
	change(&c)
	m.pods[ref] = &c
	m.publish(object.WatchUpdate, &c)
}

// remove deletes the row.
func (m *masters) remove(ref object.Ref) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.index++
	p := m.pods[ref]
	delete(m.pods, ref)
	m.publish(object.WatchDelete, p)
}

func (m *masters) status(ref object.Ref) object.PodStatus {
	m.mu.Lock()
	defer m.mu.Unlock()
	if p := m.pods[ref]; p != nil {
		return p.Status
	}
	return object.PodStatus{}
}

// wait waits until the masters see the pod as it should be. It checks each status that they receive meanwhile, because
// the next one may replace it before this goroutine runs.
func (m *masters) wait(t testing.TB, ref object.Ref, within time.Duration, what string, ok func(object.PodStatus) bool) object.PodStatus {
	t.Helper()
	deadline := time.NewTimer(within)
	defer deadline.Stop()
	m.mu.Lock()
	checked := len(m.history[ref])
	m.mu.Unlock()
	for {
		m.mu.Lock()
		changed, received := m.changed, m.history[ref][checked:]
		m.mu.Unlock()
		checked += len(received)
		s := m.status(ref)
		if ok(s) {
			return s
		}
		if i := slices.IndexFunc(received, ok); i >= 0 {
			return received[i]
		}
		select {
		case <-changed:
		case <-deadline.C:
			t.Fatalf("%s: not %s within %s: %+v", ref, what, within, s)
		}
	}
}

func ready(s object.PodStatus) bool { return s.Ready }

func reason(want string) func(object.PodStatus) bool {
	return func(s object.PodStatus) bool { return s.Reason == want }
}

func phase(want object.PodPhase) func(object.PodStatus) bool {
	return func(s object.PodStatus) bool { return s.Phase == want }
}

func (m *masters) nodeStatus() object.NodeStatus {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.node
}

// counts are how many reports came and how many contents were read.
func (m *masters) counts() (reports, reads int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.reports, m.reads
}

// past is every status that was reported of a pod.
func (m *masters) past(ref object.Ref) []object.PodStatus {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.history[ref])
}

// put makes a content be there; nil removes it.
func (m *masters) put(name string, data map[string]string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.contents[name] = data; data == nil {
		delete(m.contents, name)
	}
}

func (m *masters) nodeLabels() map[string]string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.labels
}

// store writes a volume or a class; m.mu is held.
func (m *masters) store(o object.Object) {
	m.index++
	m.storage[o.Ref()] = o
	m.stored = append(m.stored, object.WatchEvent{Index: m.index, Op: object.WatchUpdate, Ref: o.Ref(), Object: object.Any{Object: o}})
	m.wake()
}

func (m *masters) WatchVolumes(ctx context.Context, _ string, since uint64, each func(object.WatchEvent) error) error {
	m.mu.Lock()
	if m.format < object.KindVolume.Since() {
		m.mu.Unlock()
		return object.Errorf(object.CodeInvalid, object.Ref{}, "these masters do not know volumes")
	}
	if since == 0 {
		since = m.index
		first := []object.WatchEvent{}
		for _, ref := range slices.SortedFunc(maps.Keys(m.storage), object.Ref.Compare) {
			first = append(first, object.WatchEvent{Op: object.WatchCreate, Ref: ref, Object: object.Any{Object: m.storage[ref]}})
		}
		m.mu.Unlock()
		for _, e := range append(first, object.WatchEvent{Index: since, Op: object.WatchSynced}) {
			if err := each(e); err != nil {
				return err
			}
		}
		m.mu.Lock()
	}
	for {
		changed, away := m.changed, m.away
		var batch []object.WatchEvent
		for _, e := range m.stored {
			if e.Index > since {
				batch = append(batch, e)
			}
		}
		m.mu.Unlock()
		if away {
			return errAway
		}
		for _, e := range batch {
			if err := each(e); err != nil {
				return err
			}
			since = e.Index
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-changed:
		}
		m.mu.Lock()
	}
}

// soon is how long a test waits for a condition in real time.
const soon = 60 * time.Second
