package forecast

import (
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/query"
)

// A simulation has no limit in virtual time, so a rollout of days is forecast to its end. Its work is
// limited instead, in steps: reconciliations and rounds of scheduling.
const (
	// baseSteps are for the plan itself, and stepsPerItem for each of its changes and pods. A rollout
	// that goes pod by pod takes about 30 steps for each.
	baseSteps    = 200_000
	stepsPerItem = 100
	// otherSteps are for the work of other stacks, which matters only for the room that it takes. When
	// they are used up, that work stands still and the plan's goes on.
	otherSteps = 50_000
	// scheduleHorizon is for how long jobs with a schedule start new runs in a forecast.
	scheduleHorizon = 10 * time.Minute
)

// budget counts the steps of a simulation.
type budget struct {
	limit, own, others int
}

func newBudget(v *state.Snapshot, p *object.Plan, s scope) budget {
	items := len(s)
	count := func(o object.Object) {
		if o != nil && o.Ref().Kind.PerNode() {
			items += v.Count(object.KindNode)
		} else {
			items += query.DesiredPods(o)
		}
	}
	for r := range s {
		o, _ := v.Get(r)
		count(o)
	}
	for i := range p.Changes {
		count(p.Changes[i].After.Object)
	}
	if p.Operation != nil {
		for _, n := range p.Operation.Replicas {
			items += n
		}
	}
	return budget{limit: baseSteps + stepsPerItem*items}
}

func (b *budget) spend(other bool) {
	if other {
		b.others++
	} else {
		b.own++
	}
}

func (b *budget) exhausted() bool { return b.own > b.limit }

// isOthers reports whether a controller's key is work that the plan has no part in. Nodes and volumes
// are shared by all stacks, and a timeline is about the whole cluster.
func (r *simulation) isOthers(v *state.Snapshot, key object.Ref) bool {
	o, ok := v.Get(key)
	if !ok || r.timeline != nil || key.Kind == object.KindNode || key.Kind == object.KindVolume {
		return false
	}
	stack := o.Head().Stack
	return (stack != "" || key.Kind.HasPods()) && !slices.Contains(r.log.stacks, stack) && !r.log.scope.has(v, o)
}

// skips reports whether a forecast leaves a key alone: other work beyond its budget, and schedules
// beyond their horizon. Simulate leaves out nothing, since its state is kept.
func (r *simulation) skips(v *state.Snapshot, key object.Ref, others bool) bool {
	if key.Kind == object.KindBackup { // see endBackups
		return true
	}
	if r.keepsState {
		return false
	}
	if others && r.budget.others > otherSteps {
		return true
	}
	if key.Kind != object.KindJob || r.now.Sub(r.from) <= scheduleHorizon {
		return false
	}
	job, ok := state.Find[*object.Job](v, key)
	return ok && job.Spec.Schedule != "" && job.Status.Phase != object.JobRunning && job.Status.Observed == job.Version
}
