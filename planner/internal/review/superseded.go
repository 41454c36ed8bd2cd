package review

import (
	"fmt"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/words"
)

// ReplacesRollout is the summary of the warning about a revision that a plan supersedes.
const ReplacesRollout = "Replaces a rollout in progress"

// warnOfSuperseded names the unfinished revisions whose place a plan takes.
func (rv *reviewer) warnOfSuperseded(_ *state.Snapshot, p *object.Plan) {
	for i, x := range p.Effects.Supersedes {
		detail := fmt.Sprintf("Revision %d of %s, by %s, has not ended. This plan takes its place, and waits for what it has changed so far.", x.Number, x.Stack, x.Author)
		names := make([]string, len(x.Dropped))
		for i, r := range x.Dropped {
			names[i] = r.Address()
		}
		if n := p.Effects.Unreadable.Dropped; n > 0 && i == 0 {
			names = append(names, words.Counted(n, "object")+" that you may not read")
		}
		if len(names) > 0 {
			detail += " It drops the changes that the revision has not made yet to " + words.FirstOf(names, ", ") + "."
		}
		detail += " To let the revision finish, wait for it and plan again: berth rollout status --stack " + x.Stack
		rv.add(object.Diagnostic{Summary: ReplacesRollout, Detail: detail})
	}
}
