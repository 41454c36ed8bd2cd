package review

import (
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/query"
)

// warnOfOldContent warns of pods that keep the old content of a config map or secret: only
// workloads with rollouts restart for a new one, and the next run of a job reads it.
func (rv *reviewer) warnOfOldContent(v *state.Snapshot, p *object.Plan) {
	for i := range p.Changes {
		x := &p.Changes[i]
		if x.Op() != object.OpUpdate || !query.RestartsReaders(x) {
			continue
		}
		var left []string
		for t := range v.Readers(x.Ref, object.KindTemplate) {
			for pod := range v.PodsFrom(t) {
				_, changes := rv.after.Changed[pod.Ref()]
				keepsRunning := !changes && !pod.Spec.Stop && !pod.Terminal()
				if pod.Owner.IsZero() && keepsRunning && query.ReceivesChange(v.Template(pod), x) {
					left = append(left, pod.Ref().Address())
				}
			}
		}
		for r := range v.Readers(x.Ref, object.KindReplicaSet) {
			if set, ok := v.Get(r); ok && set.Head().Owner.IsZero() && query.ReceivesChange(object.TemplateOf(set), x) {
				left = append(left, r.Address())
			}
		}
		if len(left) > 0 {
			slices.Sort(left)
			rv.warn(x.Ref, "data", "Readers keep the old content", "Only workloads with rollouts restart when the content changes. These keep the old content until they are recreated: %s.", strings.Join(left, ", "))
		}
	}
}
