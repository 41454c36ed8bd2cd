// Package progress says how far a revision has come and how it ended. It derives the state of each
// change from the revision and the current objects. The terminal and the web page both use it, so that
// they agree.
//
// Its tests are slow to build, because they compile the packages that import it again.
//
//tier:long
package progress

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// State is the progress of one change in a revision.
type State struct {
	Change object.RevisionChange
	Phase  int // one of the constants below
	Text   string
	Pace   string        // how far it is behind its plan; "" or the end of the text
	Pods   []*object.Pod // the pods with errors, and those that wait for a node
}

// These are the phases of a change.
const (
	Waiting = iota
	Open
	Done
	Failed
)

// States returns the state of each change of a revision. list has the current workloads, pods and revisions, in
// any order; uptime is nil if no outage is known.
func States(rev *object.Revision, list []object.Object, uptime *object.Uptime, now time.Time) []State {
	objects := make(map[object.Ref]object.Object, len(list))
	trouble := map[object.Ref][]*object.Pod{}
	for _, o := range list {
		objects[o.Ref()] = o
	}
	for _, o := range list {
		p, ok := o.(*object.Pod)
		if !ok || !IsStuck(p, now) {
			continue
		}
		top := p.Owner
		if set := objects[top]; set != nil && !set.Head().Owner.IsZero() {
			top = set.Head().Owner
		}
		trouble[top] = append(trouble[top], p)
	}
	opened := map[object.Ref]bool{}
	for _, ref := range rev.Status.Opened {
		opened[ref] = true
	}
	overtaken := rewritten(rev, objects)
	var out []State
	for _, c := range rev.Spec.Changes {
		if !c.To.IsZero() {
			continue // it is shown with the object that it becomes
		}
		s := State{Change: c, Phase: Waiting, Text: fmt.Sprintf("waits for wave %d", c.Wave-1)}
		o := objects[c.Ref]
		switch {
		case rev.Status.Phase == object.RevisionHealthy:
			s.Phase, s.Text = Done, ""
		case c.Ref == rev.Status.Object:
			s.Phase, s.Text = Failed, rev.Status.Message
		case opened[c.Ref] || c.Wave < rev.Status.Wave:
			s.Phase, s.Text = Open, ""
			if c.Wave < rev.Status.Wave {
				s.Phase = Done
			}
			w, _ := o.(object.Workload)
			job, _ := o.(*object.Job)
			switch {
			case Rolls(w) && c.Op != object.OpDelete:
				s.Phase, s.Text = OfWorkload(w, s.Phase)
				s.Pods = trouble[c.Ref]
				if pace := behind(rev, w, uptime, now); pace != "" && s.Phase == Open {
					s.Pace = ", " + pace
				}
			case job != nil && c.Op != object.OpDelete:
				s.Phase, s.Text = jobState(job, s.Phase, now)
				s.Pods = slices.DeleteFunc(trouble[c.Ref], func(p *object.Pod) bool { return p.Spec.Node != "" && p.Status.Download == nil }) // the text has the failed tries
			case up(c, o, now):
				s.Phase = Done
			case c.Op != object.OpDelete:
				s.Text = podText(c, o, now)
			}
			if Rolls(w) && c.Op != object.OpDelete && c.Wave >= rev.Status.Wave && overtaken[c.Ref] {
				s = State{Change: c, Phase: Open}
			}
		case c.Wave <= 1:
			s.Text = "begins"
		}
		out = append(out, s)
	}
	return out
}

// rewritten returns the objects that a later revision of the stack has written, so that their status no longer shows
// the progress of this one. It compares versions, because the revisions of a watch lack the objects that they change.
func rewritten(rev *object.Revision, objects map[object.Ref]object.Object) map[object.Ref]bool {
	out := map[object.Ref]bool{}
	for _, o := range objects {
		later, ok := o.(*object.Revision)
		if !ok || later.Spec.Stack != rev.Spec.Stack || later.Spec.Number <= rev.Spec.Number {
			continue
		}
		for i := range later.Spec.Changes {
			if x := objects[later.Spec.Changes[i].Ref]; x != nil && x.Head().Version > later.Created {
				out[x.Ref()] = true
			}
		}
	}
	return out
}

// up reports whether an applied change has reached its end. Objects without pods have then, and
// need not be among the objects.
func up(c object.RevisionChange, o object.Object, now time.Time) bool {
	if c.Op == object.OpDelete {
		return o == nil
	}
	if c.Ref.Kind == object.KindPod {
		p, ok := o.(*object.Pod)
		if !ok || p.Status.Phase == object.PodSucceeded || c.RunsToEnd {
			return ok && p.Status.Phase == object.PodSucceeded
		}
		return p.Status.Ready && now.Sub(p.Status.ReadySince) >= object.MinRunTime.D() // or the wave ends before
	}
	return !c.Ref.Kind.HasPods() // its status has the result, or the end of the wave
}

// LeftBehind returns what a revision waits for, unless the line of one of its changes shows it: a
// pod that has to succeed, or a promotion.
func LeftBehind(rev *object.Revision, all []State) string {
	text := rev.Status.Message
	forPod := strings.HasPrefix(text, "waits until ") && strings.HasSuffix(text, " succeeded")
	forPromotion := strings.HasPrefix(text, promotionText)
	shown := func(s State) bool {
		return forPod && s.Change.RunsToEnd && s.Phase == Open || forPromotion && strings.Contains(s.Text, promotionText)
	}
	if rev.Status.Phase != object.RevisionRunning || slices.ContainsFunc(all, shown) {
		return ""
	}
	return text
}

// promotionText is followed by the workload that waits for a promotion.
const promotionText = "waits for you: berth rollout promote "

// podText returns the progress of a declared pod that is not healthy yet.
func podText(c object.RevisionChange, o object.Object, now time.Time) string {
	p, ok := o.(*object.Pod)
	switch {
	case !ok:
		return ""
	case p.Status.Reason != "" || IsStuck(p, now):
		return PodTrouble(p)
	case c.RunsToEnd && p.Status.Phase == object.PodRunning:
		return "running, healthy when it has succeeded"
	}
	return ""
}

// FirstPods returns the first n pods by name.
func FirstPods(list []*object.Pod, n int) []*object.Pod {
	list = slices.Clone(list)
	slices.SortFunc(list, func(a, b *object.Pod) int { return strings.Compare(a.Name, b.Name) })
	return list[:min(n, len(list))]
}

// noticeableWait is how long a pod waits for a node before that is shown. Most rollouts have shorter waits.
const noticeableWait = 3 * time.Second

// IsStuck reports whether a pod has an error, or has been waiting for a node or an image for some time.
func IsStuck(p *object.Pod, now time.Time) bool {
	waits := p.Spec.Node == "" && p.Status.Message != "" && !p.Terminal() && now.Sub(p.Status.Since) >= noticeableWait
	waitsToStop := p.Status.Phase == object.PodStopping && strings.HasPrefix(p.Status.Message, "waiting to stop: ")
	staysUnready := failingProbe(p) != "" && now.Sub(p.Status.Started) >= noticeableUnreadiness
	hasError := p.Status.Reason != ""
	isDelayed := waits || staysUnready || p.Status.Download != nil
	return waitsToStop || !p.Spec.Stop && (hasError || isDelayed)
}

// noticeableUnreadiness is how long a program may take to start before the result of its probe is shown.
const noticeableUnreadiness = 10 * time.Second

// failingProbe returns why a running container of a pod is not ready, or "".
func failingProbe(p *object.Pod) string {
	if p.Status.Phase != object.PodRunning {
		return ""
	}
	for _, c := range p.Status.Containers {
		if c.State == "running" && !c.Ready && c.Message != "" {
			return c.Message
		}
	}
	return ""
}

// PodTrouble returns the reason in the status of a pod, with its message.
func PodTrouble(p *object.Pod) string {
	if p.Status.Reason != "" && p.Status.Message != "" {
		return p.Status.Reason + ": " + p.Status.Message
	}
	return cmp.Or(p.Status.Reason+p.Status.Message, failingProbe(p))
}
