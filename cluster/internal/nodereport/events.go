package nodereport

import (
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// eventRecorder adds events to the changeset of a node's report: unexpected ends of containers, and
// what keeps pods and nodes from being ready. Controllers record what goes as planned, one event
// for a rollout, so that ten thousand pods can start without ten thousand events.
type eventRecorder struct {
	v *state.Snapshot
	c *object.Changeset
}

func (t *eventRecorder) record(about object.Ref, level, reason, message string) {
	state.Tell(t.v, t.c, about, object.EventSpec{Level: level, Reason: reason, Message: message, Source: t.c.Author, Last: t.c.Time})
}

func (t *eventRecorder) node(before, after *object.Node) {
	was, is := before.Status.Condition, after.Status.Condition
	switch {
	case was == is:
	case is == object.NodeReady:
		t.record(after.Ref(), "info", "node_ready", "the node is ready")
	default:
		t.record(after.Ref(), "warning", "node_not_ready", after.Status.Message)
	}
}

func (t *eventRecorder) pod(before, after *object.Pod) {
	if after.Spec.Stop {
		return
	}
	was, is := &before.Status, &after.Status
	said := map[string]bool{}
	for i := range is.Containers {
		x := &is.Containers[i]
		if x.State == "running" && x.OOMKills > 0 && x.LastOOMKill.After(lastOOMKill(was, x.Name)) {
			t.record(after.Ref(), "warning", object.ReasonOOM, "container "+x.Name+": the kernel has killed one of its processes for lack of memory")
		}
		if x.State != "exited" || x.Reason == "" || x.Reason == object.ReasonCompleted || x.Finished.Equal(finishedAt(was, x.Name)) {
			continue
		}
		said[x.Reason] = true
		t.record(after.Ref(), "warning", x.Reason, "container "+x.Name+": "+x.Message)
	}
	if is.Reason != "" && is.Reason != was.Reason && !said[is.Reason] {
		t.record(after.Ref(), "warning", is.Reason, is.Message)
	}
	if was.Ready && !is.Ready && is.Phase == object.PodRunning && len(said) == 0 {
		for _, x := range is.Containers {
			if x.State == "running" && !x.Ready && x.Message != "" { // without a message it is about to end
				t.record(after.Ref(), "warning", "not_ready", "container "+x.Name+": "+x.Message)
			}
		}
	}
	if is.Phase == object.PodSucceeded && was.Phase != is.Phase {
		t.record(after.Ref(), "info", "succeeded", "every container ended with exit code 0")
	}
}

// finishedAt returns when a container has ended last, according to a status.
func finishedAt(s *object.PodStatus, container string) time.Time {
	for _, x := range s.Containers {
		if x.Name == container && x.State == "exited" {
			return x.Finished
		}
	}
	return time.Time{}
}

func lastOOMKill(s *object.PodStatus, container string) time.Time {
	for _, x := range s.Containers {
		if x.Name == container {
			return x.LastOOMKill
		}
	}
	return time.Time{}
}

// MaxSkew is how far a clock may be off before that is reported: certificates, schedules and the
// times in statuses depend on it.
const MaxSkew = 5 * time.Second

// report records the events in a node's report, and once an hour that its clock is off.
func (t *eventRecorder) report(node string, r *object.Report, clockOff bool) {
	about := object.Ref{Kind: object.KindNode, Name: node}
	for _, e := range r.Events {
		level := "info"
		if e.Warning {
			level = "warning"
		}
		switch p, found := state.Find[*object.Pod](t.v, e.Pod); {
		case e.Pod.IsZero():
			t.record(about, level, e.Reason, e.Message)
		case found && p.Spec.Node == node:
			t.record(e.Pod, level, e.Reason, e.Message)
		default: // a node cannot write the events of other nodes' pods
			t.record(about, level, e.Reason, "pod "+e.Pod.Namespace+"/"+e.Pod.Name+": "+e.Message)
		}
	}
	if !clockOff {
		return
	}
	const reason = "clock_off"
	message := "the node's clock differs from the leading master's by more than " + object.Duration(MaxSkew).String() + "; run a time service on both"
	e, recorded := state.Find[*object.Event](t.v, object.Ref{Kind: object.KindEvent, Namespace: object.EventNamespace(about), Name: object.EventName(about, reason, message)})
	if !recorded || t.c.Time.Sub(e.Spec.Last) > time.Hour {
		t.record(about, "warning", reason, message)
	}
}
