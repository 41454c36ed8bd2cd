package agent

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/agent/internal/respond"
	"github.com/berthdev/berth/node/runtime/container"
)

// trouble is a problem of a pod, shown in its status.
type trouble struct{ reason, message string }

func (w *worker) setTrouble(what, reason, message string) {
	w.change(func(*object.PodStatus) { w.troubles[what] = trouble{reason, message} })
}

func (w *worker) clearTrouble(what string) {
	w.mu.Lock()
	_, was := w.troubles[what]
	w.mu.Unlock()
	if was {
		w.change(func(*object.PodStatus) { delete(w.troubles, what) })
	}
}

// change edits the status while the lock is held, updates the fields that depend on it, and queues
// it for the masters if anything has changed. The channel is closed when they have stored it, or at
// once if nothing is queued.
func (w *worker) change(edit func(*object.PodStatus)) <-chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	before, wasWithheld := w.status, w.withholdsStatus()
	s := before
	edit(&s)
	s.Containers = make([]object.ContainerStatus, 0, len(w.runners))
	running, ready, served := true, true, true
	s.Download = nil
	for _, r := range w.runners {
		s.Download = cmp.Or(s.Download, r.download)
		c := r.status
		c.Ready = r.ready && c.State == "running"
		s.Containers = append(s.Containers, c)
		if !r.init {
			running = running && r.started
			ready = ready && (c.Ready || r.resting && len(w.troubles) == 0)
			served = served && (c.Ready || !r.c.Sidecar || r.c.StartBefore != "")
		}
	}
	if s.Download != before.Download {
		advanced := w.advances // the end of such a download counts, too
		if w.advances = w.furthest.Advances(s.Download); w.advances || advanced {
			s.Downloaded = now()
		}
	}
	if served && !w.sidecarsServed {
		w.sidecarsServed = true
		close(w.sidecarsReady)
	}
	if s.Phase == object.PodStarting && running && len(w.runners) > 0 {
		s.Phase = object.PodRunning
		if s.Started.IsZero() {
			s.Started = now()
			s.FirstReady = time.Time{}
		}
	}
	if r := w.primaryRunner(); r != nil {
		s.Primary = r.primary.passes
		ready = r.primary.confirmReadiness(ready)
	}
	ready = (ready || s.Outcome == object.PodOutcomeCompleted) && s.Phase == object.PodRunning && !w.stopping
	if ready != s.Ready {
		s.Ready = ready
		w.wasReady = w.wasReady || ready
		switch {
		case !ready:
			s.FirstReady = cmp.Or(s.FirstReady, s.ReadySince)
			s.ReadySince = time.Time{}
		case s.ReadySince.IsZero():
			s.ReadySince = now()
		}
	}
	if s.Phase != object.PodStopping && s.Phase != object.PodStopped {
		s.Reason, s.Message = worst(w.troubles)
		if s.Reason == "" && s.Download != nil {
			s.Message = s.Download.String()
		}
	}
	if s.Phase != before.Phase || s.Reason != before.Reason {
		s.Since = now()
	}
	w.status = s
	isNews := wasWithheld || !reflect.DeepEqual(s, before)
	select {
	case <-w.gone:
		isNews = false
	default:
	}
	if !isNews || w.withholdsStatus() {
		done := make(chan struct{})
		close(done)
		return done
	}
	w.a.requestSave()
	w.reported = w.a.reports.put(object.PodReport{Ref: w.pod.Ref(), Created: w.pod.Created, Status: s})
	return w.reported
}

// order has the most important reasons first: those that fail a rollout.
var order = []string{object.ReasonEvicted, object.ReasonConfig, object.ReasonImageNotFound, object.ReasonVolume, object.ReasonCrashLoop, object.ReasonOOM, object.ReasonImagePull, object.ReasonNodeResources}

func worst(troubles map[string]trouble) (string, string) {
	var out trouble
	rank := func(r string) int {
		if i := slices.Index(order, r); i >= 0 {
			return i
		}
		return len(order)
	}
	for _, what := range slices.Sorted(maps.Keys(troubles)) {
		if t := troubles[what]; out.reason == "" || rank(t.reason) < rank(out.reason) {
			out = t
		}
	}
	return out.reason, out.message
}

// report queues the current status, because the masters have another one.
func (w *worker) report() {
	w.mu.Lock()
	defer w.mu.Unlock() // otherwise it could replace a newer status in the queue
	if !w.withholdsStatus() {
		w.a.reports.put(object.PodReport{Ref: w.pod.Ref(), Created: w.pod.Created, Status: w.status})
	}
}

// current returns a copy of the status.
func (w *worker) current() object.PodStatus {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.status
}

// differs reports whether the masters' status is not the current one. Masters of older releases do
// not store what the pod has written, its download or its first readiness.
func (w *worker) differs(s object.PodStatus) bool {
	mine := w.current()
	mine.Written, s.Written = 0, 0
	mine.Download, s.Download = nil, nil
	s.Downloaded = mine.Downloaded
	s.FirstReady = mine.FirstReady
	s.PrimaryIndex, s.Superseded = mine.PrimaryIndex, mine.Superseded // the masters set them
	return object.Digest(mine) != object.Digest(s)
}

// explain returns the reason and message for an error, and whether it is temporary and not the
// pod's fault.
func explain(err error) (reason, message string, soon bool) {
	var image *container.ImageError
	var away *container.UnavailableError
	var own *object.Error
	var start *startError
	switch {
	case errors.As(err, &image):
		reason = object.ReasonImagePull
		if image.Fault == container.ImageNotFound || image.Fault == container.ImageAbsent || image.Fault == container.ImageInvalid {
			reason = object.ReasonImageNotFound
		}
		if image.Fault == container.ImageNoSpace {
			reason = object.ReasonNodeResources // the image is not the cause
		}
		message = err.Error()
		if image.Hint != "" {
			message += ". " + image.Hint
		}
		return reason, message, false
	case errors.As(err, &away):
		return object.ReasonNodeResources, err.Error(), true
	case errors.As(err, &own):
		switch own.Code {
		case object.CodeInvalid, object.CodeNotFound, object.CodeForbidden:
			return object.ReasonConfig, err.Error(), false
		}
		return "masters_away", err.Error(), true
	case respond.IsDiskFull(err):
		return object.ReasonNodeResources, "the node's disk is full: " + err.Error(), false
	case isData(err):
		return object.ReasonVolume, err.Error(), true
	}
	if errors.As(err, &start) {
		if start.times >= crashLoop {
			return object.ReasonCrashLoop, err.Error(), false
		}
		return "cannot_start", err.Error(), false
	}
	return "setup", err.Error(), false
}

// startError means that a container cannot be started.
type startError struct {
	container string
	times     int
	err       error
}

func (e *startError) Error() string {
	return fmt.Sprintf("container %s cannot be started: %v", e.container, e.err)
}

func (e *startError) Unwrap() error { return e.err }
