package api

import (
	"context"
	"maps"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// getNeededImages returns the images of all workloads, and those that a rollback to a kept revision would run.
func (s *Server) getNeededImages(ctx context.Context, _ *struct{}) (*answer[object.NeededImages], error) {
	if err := s.catchUp(ctx); err != nil {
		return nil, err
	}
	v, images := s.Cluster.Snapshot(), map[string]bool{}
	note := func(o object.Object) {
		for _, image := range object.ImagesOf(o) {
			images[image] = true
		}
	}
	for _, kind := range append(object.Workloads(), object.KindTemplate) {
		for o := range v.List(kind) {
			note(o)
		}
	}
	for rev := range state.All[*object.Revision](v, object.KindRevision) {
		for i := range rev.Spec.Changes {
			note(rev.Spec.Changes[i].Before.Object)
			note(rev.Spec.Changes[i].After.Object)
		}
	}
	return &answer[object.NeededImages]{Body: object.NeededImages{Images: slices.Sorted(maps.Keys(images))}}, nil
}
