package notation

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/object/schema"
)

// OmitAssumedReplicas removes replicas from the tree of a whole object if its configuration does not set them. The
// stored number is then only what the last plan assumed.
func OmitAssumedReplicas(tree *schema.Difference, o object.Object) {
	w, ok := o.(object.Workload)
	if !ok {
		return
	}
	if r, rolls := w.Rollout(); rolls && r.CountsInStatus() {
		tree.Parts = slices.DeleteFunc(tree.Parts, func(x *schema.Difference) bool { return x.Name == "replicas" })
	}
}
