package imports

import (
	"cmp"
	"iter"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
)

// Use is a reference to an image.
type Use struct {
	Image    string // with its digest, if it is pinned
	By       object.Ref
	Rollback bool // only a return to an earlier version would run it
}

// Uses yields the images of all workloads, and those that a rollback to a retained revision would run.
func Uses(v *state.Snapshot) iter.Seq[Use] {
	return func(yield func(Use) bool) {
		more := true
		note := func(o object.Object, rollback bool) {
			for _, image := range object.ImagesOf(o) {
				more = more && yield(Use{image, o.Ref(), rollback})
			}
		}
		seen := map[*object.PodTemplate]bool{} // most pods share a few
		for _, kind := range append(object.Workloads(), object.KindTemplate) {
			for o := range v.List(kind) {
				if p, ok := o.(*object.Pod); !ok {
					note(o, kind == object.KindTemplate || o.Head().Owner.Kind.Owns() == kind)
				} else if t := v.Template(p); !seen[t] && !p.Terminal() && !p.Spec.Stop {
					seen[t] = true
					note(v.WithTemplate(p), false)
				}
			}
		}
		for rev := range state.All[*object.Revision](v, object.KindRevision) {
			for i := range rev.Spec.Changes {
				note(rev.Spec.Changes[i].Before.Object, rev.Status.Phase.Final())
				note(rev.Spec.Changes[i].After.Object, rev.Status.Phase.Final())
			}
		}
	}
}

// usesOfRecords returns one use of each record that has any, and prefers a current one.
func usesOfRecords(v *state.Snapshot) map[object.Ref]Use {
	out, imported := map[object.Ref]Use{}, plan.NewImportedImages(v.ImportedImages())
	for use := range Uses(v) {
		if r := cmp.Or(v.ImageRecord(use.By.Namespace, use.Image), imported.Find(use.By.Namespace, use.Image)); r != nil {
			if other, ok := out[r.Ref()]; !ok || other.Rollback {
				out[r.Ref()] = use
			}
		}
	}
	return out
}
