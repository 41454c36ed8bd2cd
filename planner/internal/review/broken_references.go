package review

import (
	"fmt"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/words"
)

// warnOfBrokenReferences names the objects that lose what they refer to.
func (rv *reviewer) warnOfBrokenReferences(_ *state.Snapshot, p *object.Plan) {
	const advice = ". Change those objects first, or keep what they refer to. To rename an object, declare it under both names until they have changed."
	if list := describeBreaks(p.Effects); list != "" {
		rv.add(object.Diagnostic{Summary: "Breaks references of other objects", Detail: list + advice})
	}
}

func describeBreaks(e object.Effects) string {
	var list []string
	for _, x := range e.Breaks {
		text := fmt.Sprintf("%s uses %s, which %s", words.WithStack(x.From.String(), x.Stack), x.To.Address(), x.Detail)
		if x.Revision > 0 {
			text += fmt.Sprintf(" (revision %d of %s has not ended, and may fail and be reverted)", x.Revision, x.Stack)
		}
		list = append(list, text)
	}
	if n := e.Unreadable.Breaks; n > 0 {
		list = slices.Insert(list, 0, words.Counted(n, "reference")+" of objects that you may not read")
	}
	return words.FirstOf(list, "; ")
}
