package apply

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/machines"
)

// unapproved returns the error for a step that has become more harmful since it was planned.
func unapproved(consequence string) error {
	return &object.Error{Code: object.CodeGuard, Message: "the approved plan does not show that " + consequence}
}

// showsPause reports whether a plan has a pause of an object in which no more pods are ready. Any step counts, because
// an earlier drain can move a pod to a node that is drained later.
func showsPause(p *machines.Plan, ref object.Ref, ready int) bool {
	return slices.ContainsFunc(p.Steps, func(s machines.Step) bool {
		return slices.ContainsFunc(s.Impact.Pauses, func(shown machines.Pause) bool { return shown.Ref == ref && shown.Ready <= ready })
	})
}

// unapprovedOutages describes the outages of a node's shutdown that a plan does not show.
func unapprovedOutages(p *machines.Plan, drain *machines.Step, outages object.DrainOutages) (added []string) {
	for _, outage := range outages {
		var approved bool
		switch {
		case outage.Transient(), outage.Masters:
		case outage.NoNode:
			approved = drain.Impact.Ingress
		default:
			approved = drain.StaysUp || showsPause(p, outage.Workload, outage.Ready)
		}
		if !approved {
			added = append(added, outage.String())
		}
	}
	return added
}

// unapprovedPauses describes what the current forecast of a drain adds to a plan.
func unapprovedPauses(p *machines.Plan, drain *machines.Step, f *object.Forecast) []string {
	lasting := slices.DeleteFunc(slices.Clone(f.Outages), object.DrainOutage.Transient)
	added := unapprovedOutages(p, drain, lasting)
	for _, move := range f.Moves {
		if move.Pause > 0 && !showsPause(p, move.Volume, 0) {
			added = append(added, "the pods of "+move.Volume.String()+" would pause")
		}
	}
	if len(f.Moves) > 0 {
		return added // their services pause with them, which the plan cannot name if the new nodes had yet to join
	}
	for _, gap := range f.Gaps {
		if gap.Ref.Kind == object.KindService && !gap.Lasting && !gap.Switchover && !showsPause(p, gap.Ref, 0) {
			added = append(added, gap.Ref.String()+" would have no ready pod")
		}
	}
	return added
}
