package runtime

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	containerd "github.com/containerd/containerd/v2/client"
	"github.com/containerd/containerd/v2/core/containers"
	"github.com/containerd/containerd/v2/core/snapshots"
	"github.com/containerd/containerd/v2/pkg/cio"
	"github.com/containerd/containerd/v2/pkg/oci"
	"github.com/containerd/errdefs"
	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/node/runtime/container"
)

const (
	shimRuntime = "io.containerd.runc.v2"
	// gcRoot protects a new snapshot from containerd's garbage collector until a container refers
	// to it; a lease would need two writes more.
	gcRoot = "containerd.io/gc.root"
)

var validName = regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9_.-]*$`)

// StartContainer creates a container and starts its process. The image must be on the node. If this
// attempt is already running, for example because the caller crashed after an earlier call, it is
// left alone; if it has ended, that is an error. After an error nothing is left, or, if containerd
// is not reachable, the rest is removed before the next attempt and with the pod. Processes of other
// attempts are killed first, and the container does not start while any of them is left.
func (r *Runtime) StartContainer(ctx context.Context, s container.Spec) (container.Started, error) {
	for _, n := range []string{s.Name, s.Pod.Name, s.Pod.Namespace} {
		if !validName.MatchString(n) {
			return container.Started{}, fmt.Errorf("%q is not a valid name: use letters, digits and -", n)
		}
	}
	signal := s.StopSignal
	if signal != "" {
		if _, err := parseSignal(signal); err != nil {
			return container.Started{}, err
		}
	}
	if err := r.joinPID(ctx, &s); err != nil {
		return container.Started{}, err
	}
	ctx = r.ns(ctx)
	unlock, err := r.lockPod(ctx, s.Pod)
	if err != nil {
		return container.Started{}, err
	}
	defer unlock()
	id := r.containerID(s)
	if m := r.monitor(id); m != nil {
		st := m.snapshot()
		switch st.State {
		case container.Running:
			return container.Started{ID: id, PID: st.PID, Image: st.Image, Digest: m.digest}, nil
		case container.Exited:
			return container.Started{}, fmt.Errorf("container %s of pod %s: attempt %d has ended already; start the next one", s.Name, s.Pod, s.Attempt)
		}
	}
	if err := r.findRuntime(); err != nil {
		return container.Started{}, err
	}
	if err := r.eraseIncomplete(ctx, s); err != nil {
		return container.Started{}, err
	}
	if err := r.endPredecessors(s); err != nil {
		return container.Started{}, err
	}
	img, conf, err := r.image(ctx, s.Pod.Namespace, s.Image)
	if err != nil {
		return container.Started{}, err
	}
	if err := r.checkAccess(ctx, s.Image, img.Target().Digest, s.Pod.Namespace); err != nil { // its tag may have moved since the pull
		return container.Started{}, err
	}
	if s.Attached != nil {
		s = withAttachedCommand(s, conf.config.Entrypoint)
	}
	signal = cmp.Or(signal, conf.config.StopSignal, "SIGTERM")
	m := &monitor{
		id: id, signal: signal, ended: make(chan struct{}), digest: img.Target().Digest.String(),
		status: container.Status{ID: id, Pod: s.Pod, Name: s.Name, Attempt: s.Attempt, Image: pinnedImage(img), State: container.Running},
	}
	notes, exits, err := r.create(ctx, m, s, img, conf)
	if err != nil {
		if cleanup := r.erase(context.WithoutCancel(ctx), id); cleanup != nil {
			r.log.Warn("cannot clean up after a failed start; retrying later", "container", id, "error", cleanup)
			r.keepIncomplete(m)
		}
		r.logs.detach(r.logDir(m))
		_ = r.logs.discard(r.logs.attemptDir(s.Pod, s.Name, s.Attempt))
		return container.Started{}, r.unavailable(err)
	}
	r.mu.Lock()
	r.monitors[id] = m
	r.mu.Unlock()
	r.findBundles(m.status.PID)
	r.work.Go(func() { r.watch(m, exits) })
	r.work.Go(func() { r.markUsed(r.ns(r.ctx), img) })
	return container.Started{ID: id, PID: m.status.PID, Image: m.status.Image, Digest: m.digest, Notes: notes}, nil
}

// keepIncomplete keeps a container whose start failed and whose cleanup failed, too, because
// containerd was not reachable; its process may be running. It gets the state "created" and is
// removed before the next attempt, with its pod or by the next Open.
func (r *Runtime) keepIncomplete(m *monitor) {
	m.mu.Lock()
	m.status.State = container.Created
	m.mu.Unlock()
	close(m.ended)
	r.mu.Lock()
	r.monitors[m.id] = m
	r.mu.Unlock()
}

// eraseIncomplete removes incomplete earlier attempts of the same container, so that two never run
// at once. The pod must be locked.
func (r *Runtime) eraseIncomplete(ctx context.Context, s container.Spec) error {
	r.mu.Lock()
	var halves []string
	for id, m := range r.monitors {
		if st := m.snapshot(); st.Pod == s.Pod && st.Name == s.Name && st.State == container.Created {
			halves = append(halves, id)
		}
	}
	r.mu.Unlock()
	slices.Sort(halves)
	for _, id := range halves {
		if err := r.erase(ctx, id); err != nil {
			return err
		}
	}
	return nil
}

// create creates a container and starts it.
func (r *Runtime) create(ctx context.Context, m *monitor, s container.Spec, img containerd.Image, conf imageConfig) ([]string, <-chan containerd.ExitStatus, error) {
	notes, exits, fifo, err := r.prepare(ctx, m, s, img, conf)
	if err != nil {
		return nil, nil, err
	}
	if err := r.start(ctx, m.task, fifo); err != nil {
		return nil, nil, fmt.Errorf("cannot start container %s: %w", s.Name, startHint(err))
	}
	r.hideRoot(m.id)
	return notes, exits, nil
}

// prepare creates snapshot, container and task, and records that the container is being started.
// The returned fifo is an argument for start.
func (r *Runtime) prepare(ctx context.Context, m *monitor, s container.Spec, img containerd.Image, conf imageConfig) (notes []string, exits <-chan containerd.ExitStatus, fifo string, err error) {
	if err := r.snapshot(ctx, m.id, img, conf); err != nil {
		return nil, nil, "", err
	}
	rec := &containers.Container{ID: m.id, Snapshotter: r.snapshotter, SnapshotKey: m.id}
	s.Mounts = expandImageVolumes(s.Mounts, conf.config.Volumes)
	spec, notes, err := r.ociSpec(ctx, m.id, s, conf.config, rec)
	if err != nil {
		return nil, nil, "", err
	}
	if s.Attached != nil {
		describeCommand(spec.Process, *s.Attached)
	}
	if err := createMountPoints(s.Mounts); err != nil {
		return nil, nil, "", err
	}
	pins, err := r.pinSubpaths(m.id, s.Mounts, spec)
	defer r.unpin(pins) // the task has mounts of its own
	if err != nil {
		return nil, nil, "", err
	}
	c, err := r.client.NewContainer(ctx, m.id,
		func(_ context.Context, _ *containerd.Client, c *containers.Container) error {
			c.Snapshotter, c.SnapshotKey, c.Image = r.snapshotter, m.id, img.Name()
			return nil
		},
		r.withRuntime(),
		containerd.WithSpec(spec),
		containerd.WithContainerLabels(r.labels(s, m.status.Image, m.signal)))
	if err != nil {
		return nil, nil, "", fmt.Errorf("cannot create container %s: %w", s.Name, err)
	}
	stdout, stderr, err := r.logs.prepare(s.Pod, s.Name, s.Attempt)
	if err != nil {
		return nil, nil, "", err
	}
	streams := spoolIO{stdout: stdout, stderr: stderr}
	if s.Attached != nil {
		if err := r.logs.attach(&streams, s.Attached); err != nil {
			return nil, nil, "", err
		}
	}
	task, err := c.NewTask(ctx, func(string) (cio.IO, error) { return streams, nil })
	if err != nil {
		return nil, nil, "", fmt.Errorf("cannot create container %s: %w", s.Name, startHint(err))
	}
	if s.Attached != nil {
		if err := checkProgram(task.Pid(), spec.Process); err != nil {
			return nil, nil, "", err
		}
	}
	exits, err = task.Wait(r.ns(r.ctx))
	if err != nil {
		return nil, nil, "", err
	}
	// This is recorded before the start: after a crash, a container that may have run must not
	// count as never started.
	m.task, m.status.PID, m.status.Started = task, int(task.Pid()), time.Now().Round(0)
	fifo = r.startFile(m.id)
	if err := r.records.save(m.id, record{PID: m.status.PID, Digest: m.digest, Started: m.status.Started, Direct: fifo != ""}); err != nil {
		return nil, nil, "", err
	}
	if err := r.logs.collect(r.logs.attemptDir(s.Pod, s.Name, s.Attempt)); err != nil {
		return nil, nil, "", err
	}
	return notes, exits, fifo, nil
}

// startHint shortens an error of runc to the part that helps users, and adds a hint.
func startHint(err error) error {
	text := err.Error()
	if i := strings.LastIndex(text, "OCI runtime"); i >= 0 {
		text = strings.TrimSuffix(text[i:], ": unknown")
	}
	switch {
	case strings.Contains(text, "seccomp not supported"):
		text += ` (this OCI runtime was built without seccomp: install the distribution's, or set seccomp = "unconfined")`
	case strings.Contains(text, "executable file not found"), strings.Contains(text, "no such file or directory"):
		text += " (check command and work_dir, and whether the image has the program)"
	case strings.Contains(text, "permission denied"):
		text += " (is the program executable for this user?)"
	}
	return &startError{text: text, cause: err}
}

type startError struct {
	text  string
	cause error
}

func (e *startError) Error() string { return e.text }
func (e *startError) Unwrap() error { return e.cause }

// snapshot creates the container's file system on top of the image's layers.
func (r *Runtime) snapshot(ctx context.Context, id string, img containerd.Image, conf imageConfig) error {
	sn := r.client.SnapshotService(r.snapshotter)
	opt := snapshots.WithLabels(map[string]string{gcRoot: now()})
	_, err := sn.Prepare(ctx, id, conf.chain, opt)
	if errdefs.IsNotFound(err) { // the layers were garbage-collected since they were unpacked
		r.forget(img)
		if _, err := r.imageConfig(ctx, img); err != nil {
			return err
		}
		_, err = sn.Prepare(ctx, id, conf.chain, opt)
	}
	if errdefs.IsAlreadyExists(err) { // left by a crash; no process has used it
		if err = sn.Remove(ctx, id); err == nil {
			_, err = sn.Prepare(ctx, id, conf.chain, opt)
		}
	}
	if err != nil {
		return fmt.Errorf("file system of the container: %w", err)
	}
	return nil
}

// spoolIO gives the shim two files to append the output to; see logs.go.
type spoolIO struct {
	stdin, stdout, stderr string
	terminal              bool
}

func (s spoolIO) Config() cio.Config {
	return cio.Config{Stdin: s.stdin, Stdout: s.stdout, Stderr: s.stderr, Terminal: s.terminal}
}
func (spoolIO) Cancel()      {}
func (spoolIO) Wait()        {}
func (spoolIO) Close() error { return nil }

func parseSignal(s string) (syscall.Signal, error) {
	if n, err := strconv.Atoi(s); err == nil && n > 0 && n < 65 {
		return syscall.Signal(n), nil
	}
	name := strings.ToUpper(s)
	if !strings.HasPrefix(name, "SIG") {
		name = "SIG" + name
	}
	if n := unix.SignalNum(name); n != 0 {
		return n, nil
	}
	if n := realTime(name); n != 0 { // images with systemd use SIGRTMIN+3
		return n, nil
	}
	return 0, fmt.Errorf("%q is not a signal; use for example SIGTERM or SIGQUIT", s)
}

// The real-time signals for programs; the C library uses 32 and 33 itself.
const (
	firstRealTime = 34
	lastRealTime  = 64
)

// realTime returns the number of a signal such as SIGRTMIN+3 or SIGRTMAX-1; 0 for other names.
func realTime(name string) syscall.Signal {
	offset := func(rest, sign string) (int, bool) {
		if rest == "" {
			return 0, true
		}
		n, err := strconv.Atoi(strings.TrimPrefix(rest, sign))
		return n, strings.HasPrefix(rest, sign) && err == nil && n >= 0 && n <= lastRealTime-firstRealTime
	}
	if rest, ok := strings.CutPrefix(name, "SIGRTMIN"); ok {
		if n, ok := offset(rest, "+"); ok {
			return syscall.Signal(firstRealTime + n)
		}
	}
	if rest, ok := strings.CutPrefix(name, "SIGRTMAX"); ok {
		if n, ok := offset(rest, "-"); ok {
			return syscall.Signal(lastRealTime - n)
		}
	}
	return 0
}

// stopSignal returns the signal that stops a container: the given one, or its image's, or SIGTERM.
// If the name is not a valid signal it returns an error, too; the container can be stopped all the
// same.
func stopSignal(given, image string) (syscall.Signal, error) {
	sig, err := parseSignal(cmp.Or(given, image, "SIGTERM"))
	if err != nil {
		return syscall.SIGTERM, err
	}
	return sig, nil
}

// Stop sends a container the given signal, or else its own, and kills it after the grace period. It
// returns when the container has ended and its log is complete, or an error if it is still running.
func (r *Runtime) Stop(ctx context.Context, id, signal string, grace time.Duration) error {
	m := r.monitor(id)
	if m == nil || m.snapshot().State == container.Created {
		return nil
	}
	if grace > 0 {
		sig, err := stopSignal(signal, m.signal)
		if err != nil {
			r.log.Warn("unknown stop signal", "container", id, "instead", "SIGTERM", "error", err)
		}
		if err := r.kill(ctx, m, sig); err != nil {
			r.log.Warn("cannot send the stop signal to a container", "container", id, "error", err)
		}
		timer := time.NewTimer(grace)
		defer timer.Stop()
		select {
		case <-m.ended:
			return nil
		case <-timer.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	for {
		err := r.kill(ctx, m, syscall.SIGKILL)
		if err == nil {
			err = errors.New("the container was killed and is still running")
		}
		select {
		case <-m.ended:
			return nil
		case <-time.After(5 * time.Second): // containerd may have been restarted
		case <-ctx.Done():
			return fmt.Errorf("cannot stop container %s: %w: %w", id, ctx.Err(), err)
		case <-r.ctx.Done():
			return fmt.Errorf("cannot stop container %s: the runtime is closing", id)
		}
	}
}

// Signal sends a signal to the first process of a running container. If the container has ended or
// the process has no handler for the signal, nothing happens: for the first process of a PID
// namespace the kernel ignores all signals without a handler except SIGKILL.
func (r *Runtime) Signal(ctx context.Context, id, signal string) error {
	sig, err := parseSignal(signal)
	if err != nil {
		return err
	}
	m := r.monitor(id)
	if m == nil || m.snapshot().State != container.Running {
		return nil
	}
	return r.kill(ctx, m, sig)
}

func (r *Runtime) kill(ctx context.Context, m *monitor, sig syscall.Signal) error {
	m.mu.Lock()
	task := m.task
	m.mu.Unlock()
	if task == nil || r.ensureRuntimeOf(m.id) != nil {
		return r.signalDirectly(m.snapshot(), sig)
	}
	if err := task.Kill(r.ns(ctx), sig); err != nil && !errdefs.IsNotFound(err) {
		return r.unavailable(err)
	}
	return nil
}

// Remove kills a container if necessary and removes everything except its log. The shim of its pod ends
// with the last one.
func (r *Runtime) Remove(ctx context.Context, id string) error {
	m := r.monitor(id)
	if m == nil {
		return nil
	}
	if err := r.remove(ctx, m); err != nil {
		return err
	}
	pod := m.snapshot().Pod
	return errors.Join(r.endPause(ctx, pod), r.endStrayShim(ctx, pod))
}

func (r *Runtime) remove(ctx context.Context, m *monitor) error {
	id := m.id
	if err := r.Stop(ctx, id, "", 0); err != nil {
		return err
	}
	select { // if it had ended before, its task may still be being deleted
	case <-m.ended:
	case <-ctx.Done():
		return ctx.Err()
	}
	unlock, err := r.lockPod(ctx, m.snapshot().Pod)
	if err != nil {
		return err
	}
	defer unlock()
	return r.erase(r.ns(ctx), id)
}

// RemovePod kills and removes all containers of a pod, and deletes their logs.
func (r *Runtime) RemovePod(ctx context.Context, p container.Pod) error {
	list, err := r.List(ctx)
	if err != nil {
		return err
	}
	var errs []error
	for _, s := range list {
		if s.Pod == p {
			errs = append(errs, r.Remove(ctx, s.ID))
		}
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	return errors.Join(r.endPause(ctx, p), r.endStrayShim(ctx, p), r.logs.discard(r.logs.podDir(p)))
}

// erase removes all parts of a container that exist: task, container, control groups, snapshot and
// record. The pod must be locked.
func (r *Runtime) erase(ctx context.Context, id string) error {
	// The processes end even if containerd fails, and before the container that identifies them is deleted.
	taskErr := r.eraseTask(ctx, id)
	if err := errors.Join(taskErr, r.endLeftovers(id)); err != nil {
		return r.unavailable(fmt.Errorf("cannot remove container %s: %w", id, err))
	}
	if err := r.client.ContainerService().Delete(ctx, id); err != nil && !errdefs.IsNotFound(err) {
		return r.unavailable(fmt.Errorf("cannot remove container %s: %w", id, err))
	}
	// The OCI runtime still has the state of a task that containerd has lost, and would refuse to use its ID again.
	if err := os.RemoveAll(filepath.Join(r.cfg.runcRoot(), r.cfg.Namespace, id)); err != nil {
		return fmt.Errorf("cannot remove container %s: %w", id, err)
	}
	if err := r.client.SnapshotService(r.snapshotter).Remove(ctx, id); err != nil && !errdefs.IsNotFound(err) {
		return r.unavailable(fmt.Errorf("cannot remove the file system of container %s: %w", id, err))
	}
	r.mu.Lock()
	delete(r.monitors, id)
	r.mu.Unlock()
	return r.records.remove(id)
}

// eraseTask kills and deletes the task of a container, if containerd has one.
func (r *Runtime) eraseTask(ctx context.Context, id string) error {
	var task containerd.Task
	c, err := r.client.LoadContainer(ctx, id)
	if err == nil {
		task, err = c.Task(ctx, nil)
	}
	if err == nil {
		err = r.ensureRuntimeOf(id)
	}
	if err == nil {
		_, err = task.Delete(ctx, containerd.WithProcessKill)
	}
	if errdefs.IsNotFound(err) {
		return nil
	}
	return r.unavailable(err)
}

// Stats returns the resource counters of a running container.
func (r *Runtime) Stats(_ context.Context, id string) (container.Stats, error) {
	if _, err := r.running(id); err != nil {
		return container.Stats{}, err
	}
	s, err := r.cgroups.stats(id)
	if err != nil {
		return s, fmt.Errorf("cannot read the counters of container %s: %w", id, err)
	}
	return s, nil
}

// process returns the container's own process description, on which those of commands are based.
func (r *Runtime) process(ctx context.Context, m *monitor) (*oci.Spec, containerd.Task, error) {
	m.mu.Lock()
	task, p := m.task, m.process
	m.mu.Unlock()
	if task == nil {
		return nil, nil, &container.NotFoundError{What: "running container " + m.id}
	}
	if p == nil {
		c, err := r.client.LoadContainer(ctx, m.id)
		if err != nil {
			return nil, nil, r.unavailable(err)
		}
		spec, err := c.Spec(ctx)
		if err != nil {
			return nil, nil, r.unavailable(err)
		}
		p = spec.Process
		m.mu.Lock()
		m.process = p
		m.mu.Unlock()
	}
	own := *p
	return &oci.Spec{Process: &own}, task, nil
}
