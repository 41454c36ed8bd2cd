package runtime

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	containerd "github.com/containerd/containerd/v2/client"
	"github.com/containerd/errdefs"
	"github.com/containerd/errdefs/pkg/errgrpc"
	specs "github.com/opencontainers/runtime-spec/specs-go"

	"github.com/berthdev/berth/node/internal/writtenfiles"
	"github.com/berthdev/berth/node/runtime/container"
)

const retryPause = 200 * time.Millisecond

// monitor is a container of the runtime. The fields below mu are guarded by mu.
type monitor struct {
	id     string
	signal string // default stop signal
	ended  chan struct{}
	layer  atomic.Pointer[writtenfiles.Layer] // nil before the first search

	mu      sync.Mutex
	status  container.Status
	digest  string
	task    containerd.Task
	process *specs.Process // from its spec, read when a command is first run in it
}

func (m *monitor) snapshot() container.Status {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.status
}

func (r *Runtime) monitor(id string) *monitor {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.monitors[id]
}

// running returns the monitor of a running container.
func (r *Runtime) running(id string) (*monitor, error) {
	m := r.monitor(id)
	if m == nil || m.snapshot().State != container.Running {
		return nil, &container.NotFoundError{What: "running container " + id}
	}
	return m, nil
}

// podLock serializes changes to a pod's containers, since they share a shim, which starts with the
// first and ends with the last one. users is guarded by Runtime.mu.
type podLock struct {
	ch    chan struct{}
	users int
}

func (r *Runtime) lockPod(ctx context.Context, p container.Pod) (unlock func(), err error) {
	r.mu.Lock()
	l := r.pods[p]
	if l == nil {
		l = &podLock{ch: make(chan struct{}, 1)}
		r.pods[p] = l
	}
	l.users++
	r.mu.Unlock()
	leave := func() {
		r.mu.Lock()
		if l.users--; l.users == 0 {
			delete(r.pods, p)
		}
		r.mu.Unlock()
	}
	select {
	case l.ch <- struct{}{}:
		return func() { <-l.ch; leave() }, nil
	case <-ctx.Done():
		leave()
		return nil, ctx.Err()
	}
}

// adopt takes over the existing containers.
func (r *Runtime) adopt(ctx context.Context) error {
	list, err := r.client.Containers(r.ns(ctx))
	if err != nil {
		return r.unavailable(err)
	}
	for _, c := range list {
		if err := r.adoptOne(ctx, c); err != nil {
			return fmt.Errorf("cannot take over container %s: %w", c.ID(), err)
		}
	}
	if err := r.endUnknown(); err != nil {
		return err
	}
	r.endCommands(ctx)
	r.unpinAll()
	r.endLonePauses(ctx)
	return r.forgetErased(ctx)
}

// forgetErased removes the rest of containers that were not completely created or removed because
// of a crash. No container is being created now: a private containerd is only ours, and in a
// foreign one the records show which containers are ours.
func (r *Runtime) forgetErased(ctx context.Context) error {
	ctx = r.ns(ctx)
	ids, err := r.records.all()
	if err != nil {
		return err
	}
	for _, id := range ids {
		if r.monitor(id) != nil {
			continue
		}
		if err := r.client.SnapshotService(r.snapshotter).Remove(ctx, id); err != nil && !errdefs.IsNotFound(err) {
			return r.unavailable(err)
		}
		if err := r.records.remove(id); err != nil {
			return err
		}
	}
	if r.daemon == nil {
		return nil
	}
	_, err = r.collectSnapshots(ctx, 0)
	return r.unavailable(err)
}

func (r *Runtime) adoptOne(ctx context.Context, c containerd.Container) error {
	info, err := c.Info(r.ns(ctx), containerd.WithoutRefreshedMetadata)
	if err != nil {
		return err
	}
	status, ours := r.statusOf(c.ID(), info.Labels)
	if !ours {
		return nil
	}
	m := &monitor{id: c.ID(), signal: info.Labels[labelSignal], status: status, ended: make(chan struct{})}
	rec, started := r.records.load(m.id)
	r.mu.Lock()
	r.monitors[m.id] = m
	r.mu.Unlock()
	if !started { // a crash during its creation
		close(m.ended)
		return nil
	}
	m.status.Started, m.status.PID, m.digest = rec.Started, rec.PID, rec.Digest
	if rec.Exited {
		// The task may still exist, and the log may be incomplete.
		if task, err := c.Task(r.ns(ctx), nil); err == nil {
			m.task = task
		}
		r.adoptExit(m, rec)
		return nil
	}
	task, err := c.Task(r.ns(ctx), nil)
	if errdefs.IsNotFound(err) { // the machine was rebooted, or its shim was killed
		r.recordLostExit(m, false)
		return nil
	}
	if err != nil {
		return r.unavailable(err)
	}
	m.task = task
	ts, err := task.Status(r.ns(ctx))
	if err != nil {
		return r.unavailable(err)
	}
	switch ts.Status {
	case containerd.Stopped:
		r.end(m, int(ts.ExitStatus), ts.ExitTime, false)
		return nil
	case containerd.Created:
		if !rec.Direct { // a crash before it was started
			close(m.ended)
			return nil
		}
		if err := r.finishStart(ctx, m.id, rec.PID); err != nil {
			r.log.Warn("cannot complete an interrupted start", "container", m.id, "error", err)
		}
	}
	m.status.State = container.Running
	r.findBundles(rec.PID)
	if err := r.logs.collect(r.logs.attemptDir(status.Pod, status.Name, status.Attempt)); err != nil {
		r.log.Error("cannot collect the log", "container", m.id, "error", err)
	}
	exits, err := task.Wait(r.ns(r.ctx))
	if err != nil {
		return r.unavailable(err)
	}
	r.work.Go(func() { r.watch(m, exits) })
	r.work.Go(func() { r.hangUp(r.ctx, m) }) // no client has survived the earlier agent
	return nil
}

// watch waits for the exit of a container, across restarts of containerd.
func (r *Runtime) watch(m *monitor, exits <-chan containerd.ExitStatus) {
	ctx := r.ns(r.ctx)
	for {
		status, ok := <-exits
		if ok && status.Error() == nil {
			r.end(m, int(status.ExitCode()), status.ExitTime(), true)
			return
		}
		// Not the container has ended, but the connection.
		r.listen(m.id)
		for {
			select {
			case <-r.ctx.Done():
				return
			case <-time.After(retryPause):
			}
			again, gone, err := r.reattach(ctx, m)
			if gone {
				r.recordLostExit(m, true)
				return
			}
			if err == nil {
				exits = again
				break
			}
		}
	}
}

// reattach subscribes to the exit again after containerd was not reachable. gone means that the
// task no longer exists.
func (r *Runtime) reattach(ctx context.Context, m *monitor) (exits <-chan containerd.ExitStatus, gone bool, err error) {
	c, err := r.client.LoadContainer(ctx, m.id)
	if err != nil {
		return nil, errdefs.IsNotFound(err), err
	}
	task, err := c.Task(ctx, nil)
	if err != nil {
		return nil, errdefs.IsNotFound(err), err
	}
	exits, err = task.Wait(ctx)
	if err != nil {
		return nil, errdefs.IsNotFound(err), err
	}
	m.mu.Lock()
	m.task = task
	m.mu.Unlock()
	return exits, false, nil
}

// end records the exit of a container before anything is cleaned up, and then cleans up.
func (r *Runtime) end(m *monitor, code int, at time.Time, announce bool) {
	m.mu.Lock()
	rec := record{PID: m.status.PID, Digest: m.digest, Started: m.status.Started}
	m.mu.Unlock()
	if at.IsZero() {
		at = time.Now()
	}
	rec.Exited, rec.ExitCode, rec.Finished = true, code, at
	rec.OOM = code == 128+int(syscall.SIGKILL) && r.cgroups.oomKills(m.id) > 0 // otherwise a child was killed, and this process has ended by itself
	rec.NodeOOM = rec.OOM && !r.cgroups.reachedOwnLimit(m.id)
	if err := r.records.save(m.id, rec); err != nil {
		r.log.Error("cannot record the exit of a container", "container", m.id, "error", err)
	}
	if announce {
		r.cleanUp(m, rec, true)
		return
	}
	r.adoptExit(m, rec)
}

// adoptExit takes over a container that has ended according to containerd or its record. List shows that at once, unless
// processes remain. Then the container counts as running until cleanUp has ended them and sent the event.
func (r *Runtime) adoptExit(m *monitor, rec record) {
	hasProcesses := !r.cgroups.isEmpty(m.id)
	if hasProcesses {
		m.mu.Lock()
		m.status.State = container.Running
		m.mu.Unlock()
	} else {
		m.apply(rec)
	}
	r.work.Go(func() { r.cleanUp(m, rec, hasProcesses) })
}

func (m *monitor) apply(rec record) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.status.State, m.status.PID = container.Exited, 0
	m.status.ExitCode, m.status.Finished, m.status.OOM, m.status.NodeOOM = rec.ExitCode, rec.Finished, rec.OOM, rec.NodeOOM
}

// cleanUp releases the resources of an ended container, completes its log and sends the event.
func (r *Runtime) cleanUp(m *monitor, rec record, announce bool) {
	s := m.snapshot()
	for {
		taskErr := r.deleteTask(r.ctx, m, s.Pod)
		err := errors.Join(taskErr, r.endLeftovers(m.id))
		if err == nil {
			break
		}
		if r.ctx.Err() == nil {
			r.log.Warn("cannot clean up after an ended container; retrying", "container", m.id, "error", err)
		}
		select {
		case <-r.ctx.Done():
			return // the next Open continues from the record
		case <-time.After(retryPause):
		}
	}
	if err := r.logs.finish(r.logs.attemptDir(s.Pod, s.Name, s.Attempt)); err != nil {
		r.log.Error("cannot complete the log", "container", m.id, "error", err)
	}
	m.apply(rec)
	close(m.ended)
	if announce && s.Name != pauseName {
		r.events.push(container.Event{ID: m.id, Pod: s.Pod, Name: s.Name, Attempt: s.Attempt,
			ExitCode: rec.ExitCode, OOM: rec.OOM, NodeOOM: rec.NodeOOM, Time: rec.Finished})
	}
}

// deleteTask returns when the shim has written all output of the container.
func (r *Runtime) deleteTask(ctx context.Context, m *monitor, p container.Pod) error {
	m.mu.Lock()
	task := m.task
	m.mu.Unlock()
	if task == nil {
		return nil
	}
	unlock, err := r.lockPod(ctx, p)
	if err != nil {
		return err
	}
	defer unlock()
	if err := r.ensureRuntimeOf(m.id); err != nil {
		return err
	}
	if _, err := task.Delete(r.ns(ctx), containerd.WithProcessKill); err != nil && !errdefs.IsNotFound(err) {
		return r.unavailable(err)
	}
	return nil
}

// List returns all containers, running or ended, sorted by pod, name and attempt. It also works
// while containerd is not reachable.
func (r *Runtime) List(context.Context) ([]container.Status, error) {
	return slices.DeleteFunc(r.statuses(), func(s container.Status) bool { return s.Name == pauseName }), nil
}

// statuses is List including the pause containers.
func (r *Runtime) statuses() []container.Status {
	r.mu.Lock()
	monitors := make([]*monitor, 0, len(r.monitors))
	for _, m := range r.monitors {
		monitors = append(monitors, m)
	}
	r.mu.Unlock()
	out := make([]container.Status, 0, len(monitors))
	for _, m := range monitors {
		out = append(out, m.snapshot())
	}
	slices.SortFunc(out, func(a, b container.Status) int {
		return cmp.Or(cmp.Compare(a.Pod.String(), b.Pod.String()), cmp.Compare(a.Pod.Created, b.Pod.Created),
			cmp.Compare(a.Name, b.Name), cmp.Compare(a.Attempt, b.Attempt))
	})
	return out
}

// unavailable converts errors that mean that containerd is not reachable to
// *container.UnavailableError, and returns others unchanged.
func (r *Runtime) unavailable(err error) error {
	var u *container.UnavailableError
	if err == nil || errors.As(err, &u) {
		return err
	}
	// Most calls of the client convert their gRPC errors, but some do not. A second conversion loses the error's class.
	native := errgrpc.ToNative(err)
	isUnreachable := errdefs.IsUnavailable(err) || errdefs.IsUnavailable(native)
	if !isUnreachable && !errdefs.IsDeadlineExceeded(native) {
		return err
	}
	u = &container.UnavailableError{Message: "containerd does not answer at " + r.cfg.address(), Err: err}
	if r.daemon != nil {
		u.Hint = "it is being restarted; see its log " + r.cfg.daemonLog()
	} else {
		u.Hint = "start it, or omit --containerd-socket to let the node run its own"
	}
	return u
}

// eventQueue buffers events without a limit until they are read.
type eventQueue struct {
	out  chan container.Event
	wake chan struct{}
	stop chan struct{}
	done chan struct{}

	mu    sync.Mutex
	queue []container.Event
}

func newEventQueue() *eventQueue {
	q := &eventQueue{out: make(chan container.Event), wake: make(chan struct{}, 1), stop: make(chan struct{}), done: make(chan struct{})}
	go q.run()
	return q
}

func (q *eventQueue) push(e container.Event) {
	q.mu.Lock()
	q.queue = append(q.queue, e)
	q.mu.Unlock()
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

func (q *eventQueue) run() {
	defer close(q.done)
	defer close(q.out)
	for {
		q.mu.Lock()
		batch := q.queue
		q.queue = nil
		q.mu.Unlock()
		for _, e := range batch {
			select {
			case q.out <- e:
			case <-q.stop:
				return
			}
		}
		if len(batch) > 0 {
			continue
		}
		select {
		case <-q.wake:
		case <-q.stop:
			return
		}
	}
}

func (q *eventQueue) close() {
	close(q.stop)
	<-q.done
}
