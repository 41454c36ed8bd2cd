package review

import (
	"fmt"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// warnOfRestores names the volumes that are being restored in the namespaces whose workloads or volumes a plan changes.
// A forecast cannot see that a migration or a probe needs such a database.
func (rv *reviewer) warnOfRestores(v *state.Snapshot, p *object.Plan) {
	affected := map[string]bool{}
	for i := range p.Changes {
		if ref := p.Changes[i].Ref; ref.Kind.HasPods() || ref.Kind == object.KindVolume {
			affected[ref.Namespace] = true
		}
	}
	if len(affected) == 0 {
		return
	}
	for x := range state.All[*object.PersistentVolume](v, object.KindVolume) {
		// A volume without a node waits for a pod, which may come with this plan.
		begun := x.Restoring() && x.Spec.Node != "" && !x.Destroyed()
		if !begun || !affected[x.Namespace] || !rv.reads(x.Ref()) {
			continue
		}
		detail := fmt.Sprintf("The data of %s is being replaced. Pods and jobs that need it may fail, and the restore may undo a migration."+
			"\nWait for its end, and then plan again: berth wait %s", x.Ref().Address(), x.Ref())
		rv.add(object.Diagnostic{Summary: "Restore in progress", Detail: detail})
	}
}
