package imports

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

const (
	collectPeriod = time.Minute
	// untaggedTime is how long an unused record without a tag stays. It is the default lifetime of a saved plan.
	untaggedTime = 7 * 24 * time.Hour
	// destroyedTime is how long the revisions of a destroyed stack keep their images. It is the default for destroyed data.
	destroyedTime = time.Duration(object.DefaultRetain)
)

// keepCollecting calls collect periodically, and soon after the changes that can end the use of an image.
func (k Keeper) keepCollecting(ctx context.Context) {
	kinds := []object.Kind{object.KindImageRecord, object.KindNamespace, object.KindRevision, object.KindTemplate}
	last := k.State()
	var due time.Time
	for waitForCheck(ctx, last) {
		v := k.State()
		changed := slices.ContainsFunc(kinds, func(kind object.Kind) bool { return !v.SameObjects(last, kind) })
		nodeRemoved := v.Count(object.KindNode) < last.Count(object.KindNode)
		last = v
		if !changed && !nodeRemoved && k.Now().Before(due) {
			continue
		}
		due = k.Now().Add(collectPeriod)
		if err := k.collect(ctx); err != nil && ctx.Err() == nil {
			k.Log.Warn("cannot delete unused image records", "error", err)
		}
	}
}

// collect updates the records, and deletes those that no plan could use any more. It leaves their blobs to the garbage
// collection of the nodes, unless their namespace is gone: nodes grant access by the name of a namespace.
func (k Keeper) collect(ctx context.Context) error {
	var orphans []object.ImageRecordSpec
	err := k.Propose(ctx, "image unused", func(v *state.Snapshot, c *object.Changeset) error {
		orphans = nil
		needed := sync.OnceValue(func() map[object.Ref]bool { return neededRecords(v, c.Time) })
		deletes := false
		for r := range state.All[*object.ImageRecord](v, object.KindImageRecord) {
			isNeeded := func() bool { return needed()[r.Ref()] }
			foreign := hasOtherOwner(v, r.Spec)
			if foreign || expired(v, r.Spec, c.Time) && !isNeeded() {
				c.Delete(r)
				deletes = true
				if foreign || hasLostOwner(v, r.Spec) {
					orphans = append(orphans, r.Spec)
				}
				continue
			}
			next := *r
			next.Spec = withoutRemovedNodes(v, r.Spec)
			if k.Format() >= pulledSince && !predatesOwners(v, r) {
				next.Spec = withOwner(v, next.Spec)
				next.Spec.Used = r.Spec.Used || isBuilt(r.Spec) && isNeeded()
			}
			if !reflect.DeepEqual(next.Spec, r.Spec) {
				c.Update(r, &next)
			}
		}
		if deletes { // an apply may start to use one
			c.Expect = append(c.Expect, object.ScopedExpectation{Kind: object.KindStack, Version: v.Index()}.Unscoped())
		}
		return nil
	})
	if err != nil {
		return err
	}
	return errors.Join(each(len(orphans), func(i int) error { return k.revoke(ctx, orphans[i]) })...)
}

// revoke takes an image from its namespace on all nodes. Each deletes the image unless other namespaces may use it.
func (k Keeper) revoke(ctx context.Context, image object.ImageRecordSpec) error {
	nodes, _ := readyNodes(k.State())
	var errs []error
	for _, n := range nodes {
		_, importedAgain := k.State().Get(object.ImageRecordOf(image.Namespace, image.Digest))
		if !importedAgain && !n.LacksImages([]string{object.PresentImage(image.Digest)}) {
			errs = append(errs, k.Nodes.Drop(ctx, n.Name, image))
		}
	}
	return errors.Join(errs...)
}

// expired reports whether a record is to be deleted if nothing refers to it.
func expired(v *state.Snapshot, image object.ImageRecordSpec, now time.Time) bool {
	age := now.Sub(image.Time)
	switch {
	case image.Used || hasLostOwner(v, image):
		return true
	case age < freshTime: // its apply may be yet to come
		return false
	case isBuilt(image) || !NamespaceExists(v, image.Namespace):
		return true
	case image.Import == nil || len(image.Import.Tags) == 0:
		return age > untaggedTime
	}
	return !slices.ContainsFunc(slices.Collect(state.All[*object.Node](v, object.KindNode)), func(n *object.Node) bool { return has(n, image) })
}

// isBuilt reports whether an image has no other names than those of builds.
func isBuilt(image object.ImageRecordSpec) bool {
	return image.Import != nil && !slices.ContainsFunc(image.Names(), func(name string) bool { return !object.IsBuiltImage(name) })
}

// withoutRemovedNodes returns a record that lists only holders that exist.
func withoutRemovedNodes(v *state.Snapshot, image object.ImageRecordSpec) object.ImageRecordSpec {
	pruned := func(content object.ImageImport) object.ImageImport {
		content.Nodes = slices.DeleteFunc(slices.Clone(content.Nodes), func(name string) bool {
			_, exists := v.Get(object.Ref{Kind: object.KindNode, Name: name})
			return !exists
		})
		return content
	}
	if image.Import != nil {
		image.Import = new(pruned(*image.Import))
	}
	image.Pulled = slices.Clone(image.Pulled)
	for i := range image.Pulled {
		image.Pulled[i].Content = pruned(image.Pulled[i].Content)
	}
	return image
}
