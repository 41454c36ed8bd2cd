package builds

import (
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/internal/imports"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
)

// hostScope is the object.ImportScope of workloads with access to their nodes.
const hostScope = "*"

// reportTime is how long the nodes may take to report an image that they have stored.
const reportTime = time.Minute

// store is the imported images of a snapshot.
type store struct {
	plan.ImportedImages
	v   *state.Snapshot
	now time.Time
}

func newStore(v *state.Snapshot, now time.Time) store {
	return store{plan.NewImportedImages(v.ImportedImages()), v, now}
}

// available reports whether a record exists, and nodes can get its image.
func (s store) available(r *object.ImageRecord) bool {
	if r == nil {
		return false
	}
	justStored := s.now.Sub(r.Spec.Time) < reportTime && len(imports.Peers(s.v, r.Spec)) > 0
	return justStored || imports.HasCopy(s.v, r)
}

// simulated reports whether all nodes are simulated. They run any image and store none.
func simulated(v *state.Snapshot) bool {
	for n := range state.All[*object.Node](v, object.KindNode) {
		if n.Status.Attributes["containerd"] != "" {
			return false
		}
	}
	return v.Count(object.KindNode) > 0
}

// lackedPlatforms returns the platforms of the nodes that cannot run an image. For nil, it returns those of all nodes.
func lackedPlatforms(v *state.Snapshot, r *object.ImageRecord) (platforms []string) {
	for n := range state.All[*object.Node](v, object.KindNode) {
		runs := r != nil && r.Spec.Config.RunsOn(n)
		if arch := n.Status.Attributes["arch"]; arch != "" && !runs {
			platforms = append(platforms, "linux/"+arch)
		}
	}
	slices.Sort(platforms)
	return slices.Compact(platforms)
}

// describe returns a scope or the namespace of a record for messages.
func describe(scope string) string {
	if scope == "" || scope == hostScope {
		return "the cluster"
	}
	return "namespace " + scope
}
