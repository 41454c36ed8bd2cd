package imports

import (
	"cmp"
	"context"
	"slices"
	"strings"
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

// expendable returns the images of old releases, the oldest first. It leaves out what runs, what a revert, a plain
// rollback or the next apply would run, and what has not been applied yet.
func expendable(v *state.Snapshot) (list []*object.ImageRecord) {
	imported := plan.NewImportedImages(v.ImportedImages())
	if imported.Empty() {
		return nil
	}
	applied := appliedImports(v, imported)
	for r := range v.ImportedImages() {
		if r.Spec.Used || applied[r.Ref()] {
			list = append(list, r)
		}
	}
	if len(list) == 0 {
		return nil
	}
	kept := map[string]bool{}
	for _, use := range slices.AppendSeq(previousReleases(v), Uses(v)) {
		if use.Rollback {
			continue
		}
		if r := cmp.Or(v.ImageRecord(use.By.Namespace, use.Image), imported.Find(use.By.Namespace, use.Image)); r != nil {
			kept[r.Spec.Digest] = true
		}
		// After a revert, the tag means another image than the pinned one. Without it, a plan would ask a registry.
		tag, _, _ := strings.Cut(use.Image, "@")
		if r := imported.Find(use.By.Namespace, tag); r != nil {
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

// appliedImports returns the imports that a retained revision has used. Unlike builds, they do not have the mark Used,
// which would also make them expire with their last revision.
func appliedImports(v *state.Snapshot, imported plan.ImportedImages) map[object.Ref]bool {
	applied := map[object.Ref]bool{}
	for revision := range state.All[*object.Revision](v, object.KindRevision) {
		for _, change := range revision.Spec.Changes {
			for _, image := range slices.Concat(object.ImagesOf(change.Before.Object), object.ImagesOf(change.After.Object)) {
				r := imported.Find(change.Ref.Namespace, image)
				if r != nil && !isBuilt(r.Spec) && followsImport(revision, r) {
					applied[r.Ref()] = true
				}
			}
		}
	}
	return applied
}

// followsImport reports whether a revision was made after the last import of an image. A user who imports an old release
// again is about to apply it. The time of a record without tags is when it lost them, and says nothing about an import.
func followsImport(revision *object.Revision, r *object.ImageRecord) bool {
	importedAgain := len(r.Spec.Import.Tags) > 0 && r.Spec.Time.After(revision.Spec.Time)
	return revision.Created > r.Created && !importedAgain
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

// Evict deletes the oldest expendable image from a node, and reports whether there was one. If that is one of the recorded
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

// keepRoom evicts old images from crowded disks until ctx ends.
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

// relieve evicts one image from each crowded disk, and reports whether there was any.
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
