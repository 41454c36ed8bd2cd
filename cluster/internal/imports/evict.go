package imports

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
)

const (
	// A disk is crowded from this share of its bytes or inodes, unless ampleSpace is free.
	crowdedPercent = 80
	ampleSpace     = 20 << 30
	// evictionPause lets a node measure its disk again.
	evictionPause = 6 * time.Second
)

func isCrowded(d object.DiskUsage) bool {
	lacksBytes := d.Free < ampleSpace && d.Free*100 < d.Capacity*(100-crowdedPercent)
	return lacksBytes || d.InodePercent() > crowdedPercent
}

// expendable returns the builds of old releases, the oldest first. Unlike other imports, they can be made again from their
// commits. It leaves out what runs, what a revert or a plain rollback would run, and what has not been applied yet.
func expendable(v *state.Snapshot) (list []*object.ImageRecord) {
	for r := range v.ImportedImages() {
		if r.Spec.Used && isBuilt(r.Spec) {
			list = append(list, r)
		}
	}
	if len(list) == 0 {
		return nil
	}
	kept, imported := map[string]bool{}, plan.NewImportedImages(v.ImportedImages())
	for _, use := range slices.AppendSeq(previousReleases(v), Uses(v)) {
		r := cmp.Or(v.ImageRecord(use.By.Namespace, use.Image), imported.Find(use.By.Namespace, use.Image))
		if r != nil && !use.Rollback {
			kept[r.Spec.Digest] = true
		}
	}
	for r := range inOutputs(v) {
		kept[r.Spec.Digest] = true
	}
	list = slices.DeleteFunc(list, func(r *object.ImageRecord) bool { return kept[r.Spec.Digest] })
	slices.SortFunc(list, func(a, b *object.ImageRecord) int { return cmp.Compare(a.Created, b.Created) })
	return list
}

// previousReleases returns the images to which berth rollback would take each stack.
func previousReleases(v *state.Snapshot) (uses []Use) {
	histories := map[string][]*object.Revision{}
	for r := range state.All[*object.Revision](v, object.KindRevision) {
		histories[r.Spec.Stack] = append(histories[r.Spec.Stack], r)
	}
	for _, history := range histories {
		slices.SortFunc(history, func(a, b *object.Revision) int { return b.Spec.Number - a.Spec.Number })
		target, atTarget := object.HealthyBefore(history), map[object.Ref]object.Object{}
		for _, r := range history {
			if r.Spec.Number <= target {
				break
			}
			for i := range r.Spec.Changes {
				atTarget[r.Spec.Changes[i].Ref] = r.Spec.Changes[i].Before.Object
			}
		}
		for _, o := range atTarget {
			for _, image := range object.ImagesOf(o) {
				uses = append(uses, Use{Image: image, By: o.Ref()})
			}
		}
	}
	return uses
}

// Evict deletes the oldest expendable build from a node, and reports whether there was one. If that is one of the recorded
// copies, the image leaves the cluster, because the copy would otherwise be replaced.
func (s *Service) Evict(ctx context.Context, node string) (bool, error) {
	var chosen *object.ImageRecord
	isRecorded := func() bool { return slices.Contains(chosen.Spec.Import.Nodes, node) }
	err := s.Propose(ctx, "image evicted", func(v *state.Snapshot, c *object.Changeset) error {
		if chosen = oldestOn(v, node); chosen == nil || !isRecorded() {
			return nil
		}
		c.Expect = append(c.Expect, object.ScopedExpectation{Kind: object.KindStack, Version: v.Index()}.Unscoped()) // an apply may start to use it
		c.Delete(chosen)
		return nil
	})
	if err != nil || chosen == nil {
		return false, err
	}
	s.Log.Info("deleting the image of an old release to free a disk", "image", chosen.Spec.Names()[0], "node", node)
	if !isRecorded() {
		return true, s.Nodes.Drop(ctx, node, chosen.Spec)
	}
	s.drop(ctx, []object.ImageRecordSpec{chosen.Spec})
	return true, nil
}

func oldestOn(v *state.Snapshot, node string) *object.ImageRecord {
	n, ok := state.Find[*object.Node](v, object.Ref{Kind: object.KindNode, Name: node})
	if !ok || n.Status.Condition == object.NodeLost {
		return nil
	}
	for _, r := range expendable(v) {
		if has(n, r.Spec) {
			return r
		}
	}
	return nil
}

// keepRoom evicts old builds from crowded disks until ctx ends.
func (k Keeper) keepRoom(ctx context.Context) {
	for pause := collectPeriod; ; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
		pause = collectPeriod
		if k.relieve(ctx) {
			pause = evictionPause
		}
	}
}

// relieve evicts one build from each crowded disk, and reports whether there was any.
func (k Keeper) relieve(ctx context.Context) (evicted bool) {
	if len(expendable(k.State())) == 0 {
		return false
	}
	for _, u := range k.Usage(ctx) {
		if u.Disk == nil || !isCrowded(*u.Disk) {
			continue
		}
		found, err := k.Evict(ctx, u.Node)
		if err != nil {
			k.Log.Warn("cannot delete the image of an old release", "node", u.Node, "error", err)
			continue
		}
		evicted = evicted || found
	}
	return evicted
}
