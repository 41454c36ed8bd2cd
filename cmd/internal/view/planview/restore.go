package planview

import (
	"fmt"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

const nothingToRestore = "No changes. The stacks match the snapshot."

// restoreTitle returns the title of a plan that restores stacks from a snapshot.
func restoreTitle(r *object.Restore) string {
	what := phrase.Plural(len(r.Stacks), "stack")
	if len(r.Stacks) == 1 {
		what = r.Stacks[0].Stack
	}
	return fmt.Sprintf("Restore of %s, as of %s (index %d)", what, r.Snapshot.Time.UTC().Format(time.RFC3339), r.Snapshot.Index)
}

// restore prints the changes of a plan that restores stacks, by stack.
func (p *printer) restore(plan *object.Plan) {
	if plan.Empty() {
		p.Line()
		p.Line(p.Paint(display.Green.Bold(), "No changes."), p.Paint(display.Bold, nothingToRestore[len("No changes."):]))
		return
	}
	if len(plan.Changes) > 0 {
		p.legend(plan)
	}
	p.Line()
	p.Line(p.Paint(display.Bold, restoreTitle(plan.Restore)), ", from ", plan.Restore.Snapshot.File, ":")
	p.Line()
	p.stacks(plan)
	p.byStack(plan)
}

type jsonRestore struct {
	Snapshot object.RestoredFrom `json:"snapshot"`
	Stacks   []jsonPart          `json:"stacks"`
}

func restoreJSON(plan *object.Plan) *jsonRestore {
	if plan.Restore == nil {
		return nil
	}
	out := &jsonRestore{Snapshot: plan.Restore.Snapshot, Stacks: []jsonPart{}}
	for _, part := range plan.Parts() {
		out.Stacks = append(out.Stacks, partJSON(part))
	}
	return out
}
