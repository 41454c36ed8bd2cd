package recovery

import (
	"slices"

	"github.com/berthdev/berth/cluster/controller"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// isDeletedWithNode reports whether the recovery deletes a pod of a lost node. A new node with the same name would
// start such a pod without its data.
func isDeletedWithNode(p *object.Pod) bool {
	return len(p.Spec.Volumes) > 0 && !p.Owner.IsZero() && !p.IsRun()
}

// replacePods lets their owners replace those pods. A surviving node may run a successor, which the masters can adopt
// only in place of such a replacement. The node can report before the controllers have run, so this cannot be left to them.
func replacePods(saved *state.Snapshot, lost []string) (steps []step) {
	var owners []object.Ref
	for _, node := range lost {
		for p := range saved.PodsOn(node) {
			if isDeletedWithNode(p) && !p.Owner.Kind.PerNode() {
				owners = append(owners, p.Owner)
			}
		}
	}
	slices.SortFunc(owners, object.Ref.Compare)
	for _, owner := range slices.Compact(owners) {
		for _, c := range controller.All() {
			if c.Name() == string(owner.Kind) {
				steps = append(steps, reconcile(c, owner))
			}
		}
	}
	return steps
}

// reconcile runs a controller once. Changes that fail must not prevent the recovery, so they are left to the masters.
func reconcile(c controller.Controller, key object.Ref) step {
	return func(v *state.Snapshot, changes *object.Changeset) error {
		result, err := c.Reconcile(v, key, changes.Time)
		if err == nil {
			_, err = v.Fork().Apply(v.Index()+1, result.Changes)
		}
		if err == nil {
			changes.Changes = result.Changes.Changes
		}
		return nil
	}
}
