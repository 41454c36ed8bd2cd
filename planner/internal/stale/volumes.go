package stale

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/query"
)

// ofVolumes finds data that is newer than the plan, and that the plan would affect.
func (s staleness) ofVolumes() *object.Error {
	for _, c := range s.p.Forecast.Data {
		x, ok := state.Find[*object.PersistentVolume](s.v, c.Volume)
		if ok && c.What == object.DataNew && x.Created > s.p.Index && !x.Destroyed() && x.Spec.Of != c.Of {
			return s.ifNewer(c.Volume, "the plan shows a new volume of that name")
		}
	}
	for i := range s.p.Changes {
		if e := s.ofOwnVolumes(&s.p.Changes[i]); e != nil {
			return e
		}
	}
	return nil
}

// ofOwnVolumes finds newer data that a created workload would take over, or that a changed one would give up. For example,
// a plan renames the volumes of two members, and autoscaling adds a third. That member would start with an empty volume.
func (s staleness) ofOwnVolumes(c *object.PlannedChange) *object.Error {
	if !c.Ref.Kind.HasPods() {
		return nil
	}
	owner := c.Ref
	if !c.Before.IsZero() {
		owner = cmp.Or(c.From, c.Ref)
	}
	for x := range s.v.VolumesOf(owner) {
		if x.Created <= s.p.Index || x.Destroyed() {
			continue
		}
		if c.Before.IsZero() {
			return s.ifNewer(x.Ref(), c.Address+" would use its data")
		}
		after := writtenPaths(c.After.Object, x.Spec.As)
		for _, path := range writtenPaths(c.Before.Object, x.Spec.As) {
			if !slices.Contains(after, path) {
				return s.ifNewer(x.Ref(), fmt.Sprintf("%s would no longer have it at %s", c.Address, path))
			}
		}
	}
	return nil
}

// writtenPaths returns where the pods of a workload, which may be nil, write their own volumes with a label.
func writtenPaths(workload object.Object, label string) (paths []string) {
	t := object.TemplateOf(workload)
	if t == nil {
		return nil
	}
	query.WrittenMounts(t, func(path string, v *object.Volume) {
		if v.Name == label && v.Size != 0 {
			paths = append(paths, path)
		}
	})
	return paths
}
