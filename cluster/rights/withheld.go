package rights

import (
	"fmt"
	"slices"

	"github.com/berthdev/berth/cluster/object"
)

// Withheld returns a warning if a plan for a whole stack lacks objects that the identity may not
// read. Otherwise "no changes" or "destroy complete" would seem to apply to the whole stack.
func (x *View) Withheld(p *object.Plan) (out object.Diagnostics) {
	whole := p.Cause == "apply" || p.Cause == "destroy" || p.Cause == "rollback"
	if x.sees || !whole {
		return nil
	}
	for _, stack := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(p.Stacks(), p.Unchanged)))) {
		if x.sight(stack).hidden {
			out = append(out, object.Diagnostic{Severity: object.SeverityWarning, Summary: "You see a part of this stack",
				Detail: fmt.Sprintf("The stack %s also has objects that %s may not read. They are not in this plan, and it does not change them.", stack, x.Name())})
		}
	}
	return out
}
