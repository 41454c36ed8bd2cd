package dashboard

import (
	"fmt"
	"slices"

	"github.com/berthdev/berth/cluster/monitor"
	"github.com/berthdev/berth/cluster/object"
)

// volume adds the problem of a volume that is nearly full or unavailable, or that is kept without a
// pod.
func (x *cardSet) volume(v *object.PersistentVolume) {
	d := &v.Status.Data
	used := slices.ContainsFunc(x.Objects, func(o object.Object) bool {
		p, ok := o.(*object.Pod)
		return ok && p.Namespace == v.Namespace && slices.ContainsFunc(p.Spec.Volumes, func(m object.PodVolume) bool { return m.Volume == v.Name })
	})
	t := problem{Health: healthFailing, Rank: rankFailing, subject: called(v.Ref()), Look: x.command("describe %s", v.Ref())}
	switch {
	case !v.Spec.Destroyed.IsZero():
		return
	case d.Trouble != "":
		t.Title, t.Why, t.sort = called(v.Ref())+" has a problem", d.Trouble, "volumes have problems"
	case v.HasSize() && monitor.AlmostFull(d.Used, v.Spec.Size):
		t.Title, t.sort = fmt.Sprintf("%s is %d %% full", called(v.Ref()), d.Used*100/v.Spec.Size), "volumes are nearly full"
		t.Why = fmt.Sprintf("%s of %s are used. Increase its size in the configuration; no pod restarts.", d.Used.Human(), v.Spec.Size.Human())
	case !used && !v.Status.InUse.IsZero() && v.Stack == "":
		t.Health, t.Rank, t.sort = healthStopping, rankKnown, "volumes are kept without a pod"
		t.Title = called(v.Ref()) + " is kept without a pod"
		t.Why = "Its data stays until a configuration declares it again, or it is destroyed."
		t.Ways = []way{{"Destroy it; it can be recovered for some time", x.command("delete %s", v.Ref())}}
	default:
		return
	}
	x.problem(v.Ref().String(), t)
}

// failedMove adds the problem of a volume whose last move has failed recently.
func (x *cardSet) failedMove(v *object.PersistentVolume) {
	at := monitor.MoveFailure(v)
	if at.IsZero() || x.Now.Sub(at) > monitor.MoveNotice {
		return
	}
	t := problem{Health: healthStopping, Rank: rankKnown, Title: "The move of " + called(v.Ref()) + " to " + v.Spec.Move.Destination() + " failed",
		Why: v.Spec.Move.Message + "\nThe volume keeps its old location and its data.", Look: x.command("describe %s", v.Ref()), subject: called(v.Ref()), sort: "volumes were not moved"}
	x.since(&t, at)
	x.problem(v.Ref().String()+aspect+"move", t)
}

// giveUpCommand returns the command that gives up a lost node that pods wait for, or "".
func (x *cardSet) giveUpCommand(node string) string {
	waits, data := false, false
	for _, o := range x.Objects {
		switch o := o.(type) {
		case *object.Pod:
			waits = waits || o.Spec.Node == node && o.Holds()
		case *object.PersistentVolume:
			data = data || o.OnDisk() == node && !o.GoesWithNode()
		}
	}
	if !waits && !data {
		return ""
	}
	return object.GiveUpNode(node, data)[len("berth "):]
}
