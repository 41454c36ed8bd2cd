package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/cenkalti/backoff/v7"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/internal/writtenfiles"
	"github.com/berthdev/berth/node/runtime/container"
)

// Limits of restarts and crash loops.
const (
	restartFirst = time.Second
	restartMost  = 5 * time.Minute
	restartReset = 10 * time.Minute // after a run of this length the restart backoff starts from the beginning
	quickExit    = time.Minute      // a shorter run counts towards a crash loop
	crashLoop    = 3                // number of short runs in a row that make a crash loop
	startedAfter = 10 * time.Second // a container without a readiness probe has started successfully after this time
	lastLines    = 20               // lines of the log that are reported when a container fails
	lastBytes    = 4096
)

// reasonUnknown is the reason of an exit that was not observed, because the shim was killed, too.
const reasonUnknown = "unknown"

// runner keeps one container of a pod running: it starts, probes and restarts it. Its goroutine
// owns all fields except those guarded by worker.mu.
type runner struct {
	w    *worker
	c    *object.Container
	init bool

	adopted *container.Status // left by an earlier agent and not watched yet
	passed  bool              // an init container that has succeeded
	failed  bool              // it has failed and is not restarted
	pulled  bool              // prepare has pulled the image
	cut     bool              // the adopted attempt ended because the machine went down
	attempt int               // of the current or last container; -1 before the first
	last    string            // id of the previous attempt, to be removed
	restart *backoff.ExponentialBackOff
	quick   int // short runs in a row

	releaseNext func() // of a sidecar with start_before: lets the next container start; it can be called repeatedly

	commands  chan *commandStart // from clients, for a container that awaits its command
	command   *commandStart      // that is being started
	repairing bool               // the attempt runs a client's command instead of the program; see awaitRestart

	// Guarded by worker.mu.
	status   object.ContainerStatus
	download *object.Download
	ready    bool
	primary  primaryProbe
	resting  bool // it repeats, and its last run has succeeded
	started  bool // it has started at least once
	running  string
	versions map[string]string    // versions of the files it mounts, as of its start or last signal; nil if it is not running
	exits    chan container.Event // exits of the current attempt
	waitFor  int
	prepared string // id of the attempt in which before_stop has run

	contents map[string]object.Revealed // that the current attempt was started with; nil for an adopted one
}

func newRunner(w *worker, c *object.Container, init bool) *runner {
	return &runner{
		w: w, c: c, init: init, attempt: -1, waitFor: -1, commands: make(chan *commandStart),
		restart: doubling(restartFirst, cmp.Or(w.pod.Spec.Pod.MaxRestartDelay.D(), restartMost)),
		status:  object.ContainerStatus{Name: c.Name, State: "waiting", Image: c.Image},
	}
}

// outcome says how an attempt ended.
type outcome struct {
	code     int
	oom      bool
	nodeOOM  bool // the node ran out of memory, and not the container
	at       time.Time
	ran      time.Duration
	liveness string // last failure of the liveness or startup probe, if that was the cause
	cut      bool   // the machine went down
	repeats  bool   // see runner.repeats

	notStarted string // why the command of a one-off pod has not run
}

// workTime is how long a program has to run for exit code 0 to count as finished work.
const workTime = 5 * time.Second

// repeatTime takes the place of workTime for a container that repeats. A server that forks and exits is faster.
const repeatTime = time.Second

// worked reports whether the program has finished a piece of work, as workers do that exit between
// two jobs. That is no crash, and the container restarts without backoff.
func (o outcome) worked() bool {
	return o.code == 0 && !o.oom && o.liveness == "" && (o.ran >= workTime || o.repeats && o.ran >= repeatTime)
}

// repeats reports whether restarts are part of the container's normal work. Its pod then stays ready between two
// successful runs, because it would otherwise never be ready for long enough to become available.
func (r *runner) repeats() bool {
	t := r.w.pod.Spec.Pod
	return t.MaxRestartDelay != 0 && cmp.Or(t.Restart, "always") == "always" && !r.init && !r.c.Sidecar && r.c.Readiness == nil && r.c.Startup == nil
}

// run keeps the container running until it has finished or ctx ends. For an init container it
// returns whether it has succeeded.
func (r *runner) run(ctx context.Context) bool {
	for ctx.Err() == nil {
		o, ok := r.attemptOnce(ctx)
		if !ok || !r.w.checkLease() { // an exit that the lease guard has caused is neither a success nor a failure
			return false
		}
		o.repeats = r.repeats()
		r.recordExit(ctx, o)
		if !r.restarts(o) {
			r.failed = o.code != 0
			if !r.failed {
				r.w.clearTrouble(r.c.Name)
			}
			return !r.failed
		}
		if o.ran >= restartReset || o.worked() {
			r.restart.Reset()
		}
		pause := r.restart.NextBackOff()
		r.w.log.Info("container ended; restarting it", "container", r.c.Name, "code", o.code, "oom", o.oom, "in", pause)
		if !r.awaitRestart(ctx, min(pause, pause-time.Since(o.at))) { // o.at is in the future if the clock was set back
			return false
		}
	}
	return false
}

// restarts reports whether the container is restarted after this exit.
func (r *runner) restarts(o outcome) bool {
	if r.wasInterrupted(o) {
		return true
	}
	if r.c.Sidecar {
		return true // sidecars run as long as the other containers
	}
	switch r.w.pod.Spec.Pod.Restart {
	case "always", "":
		return !r.init || o.code != 0
	case "on_failure":
		return o.code != 0
	}
	return false
}

// attemptOnce starts the container, or takes over the adopted one, and waits for its exit; it
// returns false if ctx ends first.
func (r *runner) attemptOnce(ctx context.Context) (outcome, bool) {
	var id string
	var began time.Time
	if s := r.adopted; s != nil {
		r.adopted = nil
		r.attempt = s.Attempt
		switch s.State {
		case container.Running:
			id, began = s.ID, s.Started // adopt has taken it over
		case container.Exited:
			r.last = s.ID
			return r.takeOverExit(s), true
		default: // created but never started: use a new attempt
			r.last = s.ID
		}
	}
	if id == "" && r.c.AwaitsCommand {
		return r.runCommand(ctx)
	}
	if id == "" {
		var ok bool
		if id, began, ok = r.start(ctx); !ok {
			return outcome{}, false
		}
	}
	return r.watch(ctx, id, began)
}

// markSucceeded sets the status of an init container that has succeeded; worker.mu is held.
func (r *runner) markSucceeded() {
	if r.status.State == "exited" {
		return
	}
	r.status.State, r.status.ExitCode = "exited", 0
	r.status.Reason, r.status.Message = describe(r.c, outcome{})
	if s := r.adopted; s != nil && s.State == container.Exited {
		r.status.ID, r.status.Started, r.status.Finished = s.ID, s.Started.UTC().Round(0), s.Finished.UTC().Round(0)
	}
}

// expectExit registers the attempt whose exit this runner waits for.
func (r *runner) expectExit(attempt int) {
	r.w.mu.Lock()
	defer r.w.mu.Unlock()
	r.waitFor, r.exits = attempt, make(chan container.Event, 1)
}

// deliverExit passes an exit to the runner; exits of other attempts are ignored.
func (r *runner) deliverExit(e container.Event) {
	r.w.mu.Lock()
	defer r.w.mu.Unlock()
	if e.Attempt == r.waitFor && r.exits != nil {
		select {
		case r.exits <- e:
		default:
		}
	}
}

func (r *runner) runningID() string {
	r.w.mu.Lock()
	defer r.w.mu.Unlock()
	return r.running
}

// pull pulls the image, with retries; it returns false if ctx ends first.
func (r *runner) pull(ctx context.Context, policy string) bool {
	return r.w.persist(ctx, "image of "+r.c.Name, func() error { return r.fetch(ctx, policy) })
}

// image returns the reference that the container runs: with the digest that its plan has pinned, if
// there is one.
func (r *runner) image() string { return r.w.pod.Spec.Pod.Pinned(r.c.Image) }

// fetch makes sure that the image is on the node, or returns why it is not.
func (r *runner) fetch(ctx context.Context, policy string) error {
	defer r.showDownload(nil)
	return r.w.a.images.Ensure(ctx, r.w.pod.Namespace, withoutData(r.w.pod), r.c.Image, policy, func(d object.Download) { r.showDownload(&d) })
}

// showDownload puts the progress of the container's image into the pod's status; nil removes it.
func (r *runner) showDownload(d *object.Download) {
	if d == nil && r.w.current().Download == nil {
		return
	}
	r.w.change(func(*object.PodStatus) {
		if r.download = d; d != nil && d.Done > 0 {
			delete(r.w.troubles, "image of "+r.c.Name) // the failure of the previous attempt is over
		}
	})
}

// start starts the next attempt, with retries; it returns false if ctx ends first.
func (r *runner) start(ctx context.Context) (string, time.Time, bool) {
	policy := r.c.Pull
	if policy == container.PullAlways && (r.pulled || r.attempt >= 0) {
		policy = container.PullMissing // a restart does not update the image
	}
	if !r.pulled && !r.pull(ctx, policy) {
		return "", time.Time{}, false
	}
	r.pulled = false // later attempts check the image again
	var started container.Started
	failures := 0
	lost := false // the image was deleted since prepare has pulled it
	ok := r.w.persist(ctx, "start of "+r.c.Name, func() error {
		if lost {
			if err := r.fetch(ctx, policy); err != nil {
				return err
			}
			lost = false
		}
		if r.attempt >= 0 { // the data may have gone missing since the pod's setup
			if _, err := r.w.attachData(ctx); err != nil {
				return err
			}
		}
		spec, err := r.spec(ctx, r.attempt+1)
		if err != nil {
			return err
		}
		if r.quick > 1 || failures > 1 { // containers in a crash loop must not delay the others
			if err := r.w.a.loops.Acquire(ctx); err != nil {
				return err
			}
			defer r.w.a.loops.Release()
		}
		if err := r.w.a.slots.Acquire(ctx); err != nil {
			return err
		}
		defer r.w.a.slots.Release()
		if err := r.w.cover(r.c.Name, r.attempt+1); err != nil {
			return err
		}
		r.attempt++
		r.expectExit(r.attempt)
		r.w.mu.Lock()
		r.status.Pauses = min(r.status.Pauses, r.attempt) // the attempts begin again if the containers were removed
		r.status.OOMKills = 0
		r.setVersions(r.w.applied)
		r.w.mu.Unlock()
		if started, err = r.w.a.cfg.Runtime.StartContainer(ctx, spec); err != nil {
			var image *container.ImageError
			if lost = errors.As(err, &image); lost {
				return err
			}
			if r.command != nil {
				r.command.abort(err)
				return err
			}
			if fault := r.w.a.nodeFault(ctx); fault != nil {
				r.attempt-- // it does not count as a restart
				return fault
			}
			failures++
			problem := &startError{r.c.Name, failures, r.withoutSecrets(ctx, err)}
			// An attempt that did not start counts like one that ended, so that a rollout whose
			// containers cannot be started fails as soon.
			r.w.change(func(*object.PodStatus) {
				r.status.Restarts, r.status.Reason, r.status.Message = r.restartsAt(r.attempt), "cannot_start", problem.Error()
			})
			return problem
		}
		return nil
	})
	if !ok {
		return "", time.Time{}, false
	}
	r.w.coverRunning(r.c.Name, r.attempt)
	began := now()
	for _, note := range started.Notes {
		r.w.log.Info("reduced", "container", r.c.Name, "note", note)
	}
	devices := r.exclusiveDevices()
	r.w.change(func(*object.PodStatus) {
		r.started, r.running, r.status.Devices = true, started.ID, devices
		r.status.State, r.status.ID, r.status.Started, r.status.Finished = "running", started.ID, began, time.Time{}
		r.status.Restarts = r.restartsAt(r.attempt)
		r.status.ExitCode, r.status.Reason, r.status.Message = 0, "", ""
		setWrittenFiles(&r.status, writtenfiles.Result{})
		if started.Image != "" {
			r.status.Image = started.Image
		}
		r.ready = !r.init && !r.repairing && r.c.Readiness == nil && r.c.Startup == nil
		if r.w.troubles[r.c.Name].reason == reasonUnknown {
			delete(r.w.troubles, r.c.Name) // it runs again, and its last exit was no failure
		}
	})
	r.w.requestReload() // its files may have changed while it was starting
	if r.last != "" {
		if err := r.w.a.removeContainer(ctx, r.last); err != nil && ctx.Err() == nil {
			r.w.log.Warn("cannot remove the previous attempt", "container", r.last, "error", err)
		}
		r.last = ""
	}
	return started.ID, began, true
}

// watch probes the container until it exits; it returns false if ctx ends first.
func (r *runner) watch(ctx context.Context, id string, began time.Time) (outcome, bool) {
	r.watchFiles(id, began)
	probing, cancel := context.WithCancel(ctx)
	var probes sync.WaitGroup
	defer probes.Wait()
	defer cancel()
	sick := make(chan string, 2)
	if !r.init && !r.repairing {
		probes.Go(func() { r.probe(probing, id, sick) })
	}
	probes.Go(func() {
		// A container that runs long enough is out of its crash loop.
		if r.c.Readiness == nil && sleep(probing, startedAfter) {
			r.w.clearTrouble(r.c.Name)
		}
	})
	r.w.mu.Lock()
	exits := r.exits
	r.w.mu.Unlock()
	var why string
	var again <-chan time.Time // when to repeat the stop
	retry := doubling(time.Second, 30*time.Second)
	stop := func() {
		again = nil
		if err := r.w.a.cfg.Runtime.Stop(ctx, id, stopSignal(r.c), r.beforeStop(ctx, id, r.w.pod.Spec.Pod.Grace.D())); err != nil && ctx.Err() == nil {
			r.w.log.Warn("cannot stop the container", "container", id, "error", err)
			again = time.After(retry.NextBackOff()) // its probes have ended
		}
	}
	for {
		select {
		case <-ctx.Done():
			return outcome{}, false
		case <-again:
			stop()
		case e := <-exits:
			o := outcome{code: e.ExitCode, oom: e.OOM, nodeOOM: e.NodeOOM, at: e.Time, ran: e.Time.Sub(began), liveness: why}
			if o.at.IsZero() {
				o.at, o.ran = time.Now(), time.Since(began)
			}
			return o, true
		case message := <-sick:
			if why != "" {
				continue
			}
			why = message
			cancel() // end the other probes
			r.w.change(func(*object.PodStatus) { r.ready = false })
			r.w.log.Info("liveness probe failed; stopping the container", "container", r.c.Name, "why", message)
			stop()
		}
	}
}

// recordExit updates the status after an attempt has ended.
func (r *runner) recordExit(ctx context.Context, o outcome) {
	reason, message := describe(r.c, o)
	if o.ran < quickExit && !o.worked() {
		r.quick++
	} else {
		r.quick = 0
	}
	loops := r.quick >= crashLoop && r.restarts(o)
	bad := o.code != 0 || o.oom || o.liveness != ""
	var lines []string
	if bad || loops {
		lines = r.lastLines(ctx)
	}
	r.w.change(func(*object.PodStatus) {
		if r.running != "" {
			r.last = r.running
		}
		r.running, r.versions, r.exits, r.waitFor, r.ready = "", nil, nil, -1, false
		r.primary.end()
		r.status.State, r.status.ExitCode, r.status.Finished = "exited", o.code, o.at.UTC().Round(0)
		r.status.Reason, r.status.Message = reason, message
		if o.oom {
			r.status.LastOOMKill = r.status.Finished
		}
		if lines != nil {
			r.status.LastLog = lines
		}
		r.resting = o.repeats && o.worked()
		switch {
		case r.init && !bad, r.resting:
			delete(r.w.troubles, r.c.Name)
		case loops:
			r.w.troubles[r.c.Name] = trouble{object.ReasonCrashLoop, looping(r.c, r.quick, bad, message)}
		case bad:
			r.w.troubles[r.c.Name] = trouble{reason, fmt.Sprintf("container %s: %s", r.c.Name, message)}
		}
	})
}

// looping returns the message of a container in a crash loop, with a hint if it exits without an
// error.
func looping(c *object.Container, times int, bad bool, message string) string {
	text := fmt.Sprintf("container %s ended %d times, each within a minute of starting: %s", c.Name, times, strings.TrimPrefix(message, "ended with "))
	switch {
	case bad:
	case c.Sidecar:
		text += fmt.Sprintf(" in less than %s; a sidecar must run as long as the other containers. Use an init block for what runs once before them", object.Duration(workTime))
	default:
		text += fmt.Sprintf(" in less than %s; use restart = \"on_failure\" or \"never\" for what runs once", object.Duration(workTime))
	}
	return text
}

// describe returns why an attempt ended, as a reason and a message.
func describe(c *object.Container, o outcome) (reason, message string) {
	switch {
	case o.notStarted != "":
		return "cannot_start", "was not started: " + o.notStarted
	case o.nodeOOM:
		return object.ReasonOOM, "killed by the kernel: the node ran out of memory. Pods that use more than they request are killed first"
	case o.oom:
		message = "killed by the kernel: out of memory"
		if l := c.Resources.Limits.Memory; l > 0 {
			message = fmt.Sprintf("killed by the kernel: it exceeded its memory limit of %s", l)
		}
		return object.ReasonOOM, message
	case o.liveness != "":
		return "not_alive", "stopped because its liveness probe failed: " + o.liveness
	case o.cut:
		return reasonNodeStopped, "ended because its node went down"
	case o.code == 0:
		return object.ReasonCompleted, "ended with exit code 0"
	case o.code < 0:
		return reasonUnknown, "ended while no agent was running; the exit code is unknown"
	case o.code > 128 && o.code < 128+65:
		return "error", fmt.Sprintf("ended by signal %d (exit code %d)", o.code-128, o.code)
	}
	return "error", fmt.Sprintf("ended with exit code %d", o.code)
}

// lastLines returns the last lines of the container's log.
func (r *runner) lastLines(ctx context.Context) []string {
	if r.c.AwaitsCommand { // viewers read the status, and may not read the output of a command
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	var lines []string
	for l, err := range r.w.a.cfg.Runtime.Logs(ctx, container.LogQuery{Pod: r.w.key, Container: r.c.Name, Tail: searchedLines}) {
		if err != nil {
			var missing *container.NotFoundError
			if !errors.As(err, &missing) {
				r.w.log.Warn("cannot read the log", "container", r.c.Name, "error", err)
			}
			break
		}
		lines = append(lines, l.Text)
	}
	lines = selectLastLines(lines)
	if len(lines) > 0 {
		mask := r.w.masker(ctx)
		for i := range lines {
			lines[i] = strings.ToValidUTF8(mask(lines[i]), "\uFFFD")
		}
	}
	size := 0
	for i := len(lines) - 1; i >= 0; i-- {
		if size += len(lines[i]) + 1; size > lastBytes {
			return lines[i+1:]
		}
	}
	return lines
}
