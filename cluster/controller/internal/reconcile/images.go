package reconcile

import (
	"cmp"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// A controller calls AwaitImages before it stops a ready pod whose successor does not run yet. It repeats the call in
// each reconciliation for as long as it wants to stop the pod, and PullsAhead keeps an image pull for each such call.

// pullLifetime is how long a successful pull is kept for the scheduler and for the next steps of a rollout.
const pullLifetime = 10 * time.Minute

// ImageWait says why pods must not stop yet. The zero value lets them stop.
type ImageWait struct {
	Message string
	Failure *Failure // set if the images are not expected to arrive
}

// Holds reports whether the pods have to stay.
func (x ImageWait) Holds() bool { return x.Message != "" }

// AwaitImages requests the images of successors on their nodes for the key that is being reconciled. A pull has failed
// when its node has reported errors, or nothing, for the time of patience. Nodes abort downloads that stall.
func (w *Work) AwaitImages(key object.Ref, patience time.Duration, successors ...Successor) (out ImageWait) {
	if w.State.AssumesImages() {
		return out
	}
	for _, s := range successors {
		var waits, failed ImageWait
		nodes, candidates := w.nodesOf(key, s)
		someHave := false
		for _, n := range nodes {
			switch x := w.awaitPull(n, s.Pod.Namespace, object.ImagePullSpec{Node: n.Name, For: key, Pod: s.Template.ForPull(), Candidate: candidates}, patience); {
			case x.Failure != nil:
				failed = cmp.Or(failed, x)
			case x.Holds():
				waits = cmp.Or(waits, x)
			default:
				someHave = true
			}
		}
		if failed.Holds() && (!candidates || !someHave && !waits.Holds()) {
			out = failed
		}
		out = cmp.Or(out, waits)
	}
	if out.Holds() {
		w.WakeIn(RetryDelay) // nodes and plans may change
	}
	return out
}

func (w *Work) awaitPull(n *object.Node, namespace string, spec object.ImagePullSpec, patience time.Duration) ImageWait {
	if !n.Status.PullsAhead {
		return ImageWait{}
	}
	x := &object.ImagePull{Meta: object.Meta{Kind: object.KindImagePull, Namespace: namespace, Name: object.Digest([]any{spec, n.Created})}, Spec: spec}
	w.pulls = append(w.pulls, x)
	stored, ok := state.Find[*object.ImagePull](w.State, x.Ref())
	if !ok {
		return ImageWait{Message: x.Waiting()}
	}
	st, wait := &stored.Status, ImageWait{Message: stored.Waiting()}
	switch progresses := st.Reason == "" && st.Message != ""; {
	case st.Done:
		return ImageWait{}
	case st.Reason == object.ReasonImageNotFound, !progresses && !w.WaitsUntil(w.StartDeadlineAfter(Latest(stored.CreatedAt, st.Since), patience)):
		why := cmp.Or(st.Message, "it has not answered the request; see the log of its agent")
		wait.Failure = &Failure{Reason: cmp.Or(st.Reason, object.ReasonImagePull), Message: "node " + n.Name + " cannot get the images, so the running pods stay: " + why}
	}
	return wait
}

// PullsAhead wraps a controller that calls AwaitImages. It creates the pulls that the controller asks for, and deletes
// the others, which cancels their downloads.
type PullsAhead struct{ Controller }

// Inputs implements Controller. A pull also wakes the owner of the object that waits, which may show the wait.
func (c PullsAhead) Inputs() []Input {
	return append(c.Controller.Inputs(), Input{Kind: object.KindImagePull, Keys: func(v *state.Snapshot, e state.Event) []object.Ref {
		keys := []object.Ref{EventObject(e).(*object.ImagePull).Spec.For}
		if o, ok := v.Get(keys[0]); ok {
			keys = append(keys, o.Head().Owner)
		}
		return slices.DeleteFunc(keys, func(r object.Ref) bool { return string(r.Kind) != c.Name() })
	}})
}

// Outputs implements Controller.
func (c PullsAhead) Outputs() []object.Kind {
	return append(c.Controller.Outputs(), object.KindImagePull)
}

// Reconcile implements Controller.
func (c PullsAhead) Reconcile(v *state.Snapshot, key object.Ref, now time.Time) (Result, error) {
	r, err := c.Controller.Reconcile(v, key, now)
	if err != nil || len(r.pulls)+v.Count(object.KindImagePull) == 0 || string(key.Kind) != c.Name() {
		return r, err
	}
	w, awaited := &Work{State: v, Now: now, Result: r}, map[object.Ref]bool{}
	w.Changes.Author, w.Changes.Time = "controller/"+c.Name(), now
	for _, x := range r.pulls {
		if !awaited[x.Ref()] && !w.Exists(x.Ref()) {
			w.SetReason("%s waits for images", key.Name)
			w.Changes.Create(x)
		}
		awaited[x.Ref()] = true
	}
	for x := range v.ImagePulls(key) {
		if !awaited[x.Ref()] && !(x.Status.Done && w.Exists(key) && w.WaitsUntil(x.Status.Since.Add(pullLifetime))) {
			w.SetReason("%s no longer waits for images", key.Name)
			w.Changes.Delete(x)
		}
	}
	return w.Finish()
}
