package volume

import (
	"maps"
	"slices"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/cmd/internal/cli/lookup"
)

// OutageFlag is the flag of the commands that stop the pods of a volume.
type OutageFlag struct {
	AllowOutage bool `group:"emergencies" help:"Stop the volume's pods even if their workload falls below its disruption budget or loses its majority."`
}

// expectedRefusal returns the error with which the masters would refuse a task because of the pods that it stops. It
// spares the user a prompt and a long transfer. The masters decide, so it leaves out what it cannot read.
func (t *volumeTask) expectedRefusal(x *object.PersistentVolume, do string, stop []*object.Pod) error {
	if t.allowOutage || len(stop) == 0 {
		return nil
	}
	known := map[object.Ref]object.Object{x.Ref(): x}
	for _, p := range stop {
		if known[p.Owner] != nil {
			continue
		}
		w, err := lookup.WorkloadAbove(t.s.Ctx, t.cl, p.Owner)
		if err != nil {
			continue
		}
		objects, _ := lookup.WithOwned(t.s.Ctx, t.cl, w)
		for _, o := range objects {
			known[o.Ref()] = o
		}
	}
	nodes, _ := lookup.ReadableNodes(t.s, t.cl)
	for _, n := range nodes {
		known[n.Ref()] = n
	}
	task := x.NewTask(do, "")
	return state.Load(1, slices.Collect(maps.Values(known))).Snapshot().TaskRefusal(x, &task)
}

// explainWithdrawal returns the reason why a task has disappeared, or else the conflict that reported this. The masters
// withdraw a task that they have accepted if another pod or its node fails before the stop.
func (t *volumeTask) explainWithdrawal(ref object.Ref, do string, stop []*object.Pod, conflict error) error {
	x, err := client.Get[*object.PersistentVolume](t.s.Ctx, t.cl, ref)
	if err != nil || x.Spec.Task != nil {
		return conflict
	}
	if err := t.expectedRefusal(x, do, stop); err != nil {
		return err
	}
	return &object.Error{
		Code: object.CodeConflict, Ref: ref, Message: "the " + do + " was cancelled before it began",
		Hint: "For the reason, see: berth describe " + ref.String(),
	}
}
