package revision

import (
	"fmt"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/controller/internal/health"
	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// A revision waits only through the waitFor functions of this file. Each one either sets the time at
// which the wait ends, or says which person, node or run it is for. A wait that has used none of them
// fails at health.PodDeadline; see explainWait.

const (
	// recheckInterval is when a revision looks again at objects whose events may not wake it, because
	// they are not of its stack.
	recheckInterval = 10 * time.Second
	// forPerson and forNode begin the messages of the waits that have no deadline.
	forPerson = "waits for you: "
	forNode   = "waits for node "
	forNodes  = "waits for nodes "
)

// waits is what one Reconcile call has found that the revision waits for.
type waits struct {
	accounted bool        // a waitFor function was called
	wait      object.Wait // the first person or node
	outside   string      // its message
	note      string      // the first of the other waits that people should know of
}

// WaitsForPersonOrNode reports whether a revision cannot end until a person acts or a node answers. For a revision
// that waits for its revert or for another one of its sequence, it reports on that one.
func WaitsForPersonOrNode(v *state.Snapshot, rev *object.Revision) bool {
	for n := v.Count(object.KindRevision); n > 0 && rev != nil && !rev.Status.Phase.Final(); n-- {
		switch st := &rev.Status; {
		case st.Phase == object.RevisionReverting:
			rev = revisionNamed(v, object.RevisionName(rev.Spec.Stack, st.RevertedBy))
		case st.Phase == object.RevisionPaused || WaitOf(st) != "":
			return true
		default:
			rev = awaitedBy(v, rev)
		}
	}
	return false
}

// WaitOf returns the wait of a revision. Masters before format 4 have stored only its message.
func WaitOf(st *object.RevisionStatus) object.Wait {
	switch {
	case st.Wait != "":
	case strings.HasPrefix(st.Message, forPerson):
		return object.WaitPerson
	case strings.HasPrefix(st.Message, forNode), strings.HasPrefix(st.Message, forNodes):
		return object.WaitNode
	}
	return st.Wait
}

// waitForTime waits until t.
func (a *reconciler) waitForTime(t time.Time) gate {
	a.WakeAt(t)
	a.waits.accounted = true
	return gate{kind: gateWaits}
}

// waitForEvent waits for something that wakes the revision and has its own limit: the changes of this call (see
// failIfRefused), a controller with deadlines (see withRefusal), or a pod that runs to its end (see waitMessage).
func (a *reconciler) waitForEvent() gate { return a.waitForTime(time.Time{}) }

// waitForPerson waits without a deadline until a person runs a command.
func (a *reconciler) waitForPerson(command, why string) gate {
	return a.waitOutside(object.WaitPerson, fmt.Sprintf("%s%s (%s)", forPerson, command, why))
}

// waitForNode waits without a deadline for the node of a pod that was asked to stop.
func (a *reconciler) waitForNode(p *object.Pod) gate {
	node := p.Spec.Node
	why := fmt.Sprintf("on which pod %s was asked to stop and still runs. If the pod does not end, restart the machine", p.Name)
	if p.Holds() {
		why = fmt.Sprintf("which does not answer and may still run pod %s. If %s is permanently off: %s", p.Name, node, object.GiveUpNode(node, p.Tied()))
	}
	return a.waitOutside(object.WaitNode, forNode+node+", "+why)
}

// waitOutside is the common part of the waits for a person or node.
func (a *reconciler) waitOutside(wait object.Wait, message string) gate {
	if a.waits.outside == "" {
		a.waits.wait, a.waits.outside = wait, message
	}
	return a.waitForEvent()
}

// waitForDeadline waits until a limit has passed since a time, and fails then. If the wait is for the pods of a
// workload, the time in which they wait for other steps of the plan does not count.
func (a *reconciler) waitForDeadline(w object.Workload, since time.Time, limit time.Duration, how string, f reconcile.Failure) gate {
	if end := a.ProgressDeadline(w, since, limit); a.Now.Before(end) {
		return a.waitForTime(end)
	}
	message := strings.TrimSuffix(fmt.Sprintf("%s after %s; %s", how, object.Duration(limit), f.Message), "; ")
	return gate{kind: gateFailed, Failure: reconcile.Failure{Reason: health.ReasonDeadline, Message: message, Log: f.Log}}
}

// waveStart returns when the open wave was opened. A revision that has opened none is responsible for
// the objects of those that it superseded, from its creation on.
func (a *reconciler) waveStart() time.Time {
	if a.status.Since.IsZero() {
		return a.rev.CreatedAt
	}
	return a.status.Since
}

// waitForObservation waits until the controller of a workload has acted on its specification.
func (a *reconciler) waitForObservation(w object.Workload) gate {
	since := reconcile.Latest(a.waveStart(), w.Head().ChangedAt)
	return a.waitForDeadline(nil, since, max(health.PodDeadline, health.ProgressDeadline(w)), "its controller has not acted on the change", reconcile.Failure{})
}

// waitForWorkload waits for a workload whose own status says when it has failed.
func (a *reconciler) waitForWorkload(w object.Workload) gate {
	if job, ok := w.(*object.Job); ok {
		return a.waitForJob(job)
	}
	if _, have := w.Pods(); have.Observed != w.Head().Version {
		return a.waitForObservation(w)
	}
	set, _ := w.(*object.StatefulSet)
	switch r, rolls := w.Rollout(); {
	case set != nil && set.WaitsForNodes():
		return a.waitOutside(object.WaitNode, forNodes+"to try the new version of "+set.Ref().Address()+": "+r.Status.Message)
	case rolls && *r.Paused:
		return a.waitForPerson("berth rollout resume "+object.Named(w), "the rollout is paused")
	case rolls && r.Status.Canary != nil && r.Status.Canary.Waits:
		return a.waitForPerson("berth rollout promote "+object.Named(w), "the rollout is at a manual step")
	}
	return a.waitForEvent()
}

// waitForJob waits for the run of a job. A run without a timeout has no deadline, so after a while the
// revision says how a person can end it.
func (a *reconciler) waitForJob(job *object.Job) gate {
	if job.Status.Phase != object.JobRunning {
		if job.Status.Observed != job.Version {
			return a.waitForObservation(job)
		}
		return a.waitForEvent()
	}
	for _, try := range job.Status.Open {
		if p, ok := a.get(object.Ref{Kind: object.KindPod, Namespace: job.Namespace, Name: try.Pod}).(*object.Pod); ok && p.Spec.Stop && !p.Terminal() {
			return a.waitForEnd(p)
		}
	}
	if job.Spec.Timeout != 0 || job.Spec.Deadline != 0 {
		a.WakeIn(health.PodDeadline) // a pod may be asked to stop without a change of the job
		return a.waitForEvent()
	}
	if end := job.Status.Since.Add(health.PodDeadline); a.Now.Before(end) {
		return a.waitForTime(end)
	}
	return a.waitForPerson("berth rollout abort --stack "+a.rev.Spec.Stack, fmt.Sprintf("only if %s should be stopped: it is still running and has no timeout", job.Ref().Address()))
}

// waitForEnd waits until a pod that is no longer wanted is gone. Nothing may take the place of a pod
// that may still run, so if its node does not end it, the revision names the node.
func (a *reconciler) waitForEnd(p *object.Pod) gate {
	a.WakeIn(recheckInterval)
	var grace time.Duration
	if t := a.State.Template(p); t != nil {
		grace = t.Grace.D()
	}
	overdue := p.Spec.Stop && p.Spec.Node != "" && !p.Terminal() && a.Now.Sub(p.ChangedAt) >= grace+health.PodDeadline
	if p.Holds() || overdue {
		return a.waitForNode(p)
	}
	return a.waitForEvent()
}

// explainWait returns the gate of a wave that waits, and the message of the revision.
func (a *reconciler) explainWait(g gate) (gate, string) {
	if !a.waits.accounted {
		about := g.object
		g = a.waitForDeadline(nil, a.waveStart(), health.PodDeadline, "not healthy", reconcile.Failure{})
		g.object = about
	}
	if a.waits.outside != "" {
		return g, a.waits.outside
	}
	if u := reconcile.Uptime(a.State); u.Down() {
		long := u.Spec.Outages[len(u.Spec.Outages)-1].From.Add(object.LongOutage)
		if !a.Now.Before(long) {
			a.waits.wait = object.WaitNode
			return g, forNodes + "to report again, and no deadline passes until they do. See: berth get nodes"
		}
		a.WakeAt(long)
	}
	if a.waits.note != "" {
		return g, a.waits.note
	}
	return g, a.waitMessage()
}

// outageKeys returns the open revisions when an outage begins or ends.
func outageKeys(v *state.Snapshot, e state.Event) []object.Ref {
	was, _ := e.Before.(*object.Uptime)
	is, _ := e.After.(*object.Uptime)
	if was.Down() == is.Down() {
		return nil
	}
	return openRevisions(v)
}

// openRevisions returns the newest revision of each stack, unless it has ended.
func openRevisions(v *state.Snapshot) []object.Ref {
	var keys []object.Ref
	for s := range state.All[*object.Stack](v, object.KindStack) {
		if rev, ok := v.NewestRevision(s.Name); ok && !rev.Status.Phase.Final() {
			keys = append(keys, rev.Ref())
		}
	}
	return keys
}
