package review

import (
	"fmt"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/words"
)

// warnOfRestarts names the workloads that a plan restarts although it does not change them.
func (rv *reviewer) warnOfRestarts(_ *state.Snapshot, p *object.Plan) {
	e := p.Effects
	list := describeRestarts(e)
	if list == "" {
		return
	}
	if e.Unreadable.Workloads > 0 || slices.ContainsFunc(e.Restarts, func(x object.Restart) bool { return x.Exempt == "" }) {
		list += ". The guards count these pods, the apply waits for them, and their failure reverts it"
	}
	rv.add(object.Diagnostic{Summary: "Restarts workloads that this plan does not change", Detail: list + "."})
}

func describeRestarts(e object.Effects) string {
	var list []string
	for _, x := range e.Restarts {
		why := "it reads " + x.Cause.Address()
		switch x.Cause.Kind {
		case object.KindNode:
			why = x.Cause.Address() + " changes"
		case object.KindJob:
			why = x.Cause.Address() + " needs its volume"
		}
		if x.Exempt != "" {
			why += " (its failure does not revert the apply: " + x.Exempt + ")"
		}
		list = append(list, fmt.Sprintf("%s of %s, because %s", words.Counted(x.Pods, "pod"), words.WithStack(x.Workload.String(), x.Stack), why))
	}
	if n := e.Unreadable; n.Workloads > 0 {
		list = slices.Insert(list, 0, fmt.Sprintf("%s of %s that you may not read", words.Counted(n.Pods, "pod"), words.Counted(n.Workloads, "workload")))
	}
	return words.FirstOf(list, "; ")
}
