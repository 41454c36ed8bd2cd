package imports

import (
	"github.com/berthdev/berth/cluster/internal/namespaces"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// NamespaceExists reports whether a namespace is declared. The empty one stands for the whole cluster.
func NamespaceExists(v *state.Snapshot, namespace string) bool {
	_, exists := v.Get(object.Ref{Kind: object.KindNamespace, Name: namespace})
	return exists || namespace == "" || namespace == object.DefaultNamespace
}

// ownerOf returns the namespace that has a name now. It returns false if there is none that could ever be deleted.
func ownerOf(v *state.Snapshot, namespace string) (object.ImageOwner, bool) {
	ns, ok := v.Get(object.Ref{Kind: object.KindNamespace, Name: namespace})
	if !ok || namespace == object.DefaultNamespace {
		return object.ImageOwner{}, false
	}
	return object.ImageOwner{Created: ns.Head().Created, Stack: ns.Head().Stack}, true
}

// hasLostOwner reports whether the namespace of an image was deleted.
func hasLostOwner(v *state.Snapshot, image object.ImageRecordSpec) bool {
	return image.Owner.Created != 0 && !NamespaceExists(v, image.Namespace) && !namespaces.HasWorkloadBefore(v, image.Namespace, v.Index()+1)
}

// hasOtherOwner reports whether a new namespace has taken the name of an image's own. One that the same stack has
// created again, as a rollback does, is not new.
func hasOtherOwner(v *state.Snapshot, image object.ImageRecordSpec) bool {
	owner, exists := ownerOf(v, image.Namespace)
	replaced := exists && image.Owner.Created != 0 && owner.Created != image.Owner.Created
	sameStack := owner.Stack != "" && owner.Stack == image.Owner.Stack
	return replaced && !sameStack && !namespaces.HasWorkloadBefore(v, image.Namespace, owner.Created)
}

// withOwners returns the records of an import with their owners, if the format of the cluster has those.
func (s *Service) withOwners(v *state.Snapshot, images []object.ImageRecordSpec) []object.ImageRecordSpec {
	if s.Format() < pulledSince {
		return images
	}
	owned := make([]object.ImageRecordSpec, len(images))
	for i, image := range images {
		owned[i] = withOwner(v, image)
	}
	return owned
}

// predatesOwners reports whether an earlier release has imported an image. Its record stays as it was stored.
func predatesOwners(v *state.Snapshot, r *object.ImageRecord) bool {
	owner, exists := ownerOf(v, r.Spec.Namespace)
	isArchive := r.Spec.Import != nil && !isBuilt(r.Spec)
	return isArchive && r.Spec.Owner.Created == 0 && exists && owner.Created < r.Created
}

// withOwner returns a record that follows its namespace. An image loses its tags when the namespace is deleted, so that
// only a rollback finds it. The revert of the apply that creates a namespace leaves the images for the next attempt.
func withOwner(v *state.Snapshot, image object.ImageRecordSpec) object.ImageRecordSpec {
	if image.Import == nil && len(image.Pulled) == 0 {
		return image
	}
	if owner, exists := ownerOf(v, image.Namespace); exists && owner != image.Owner && !isBeingCreated(v, owner) {
		image.Owner = owner
	}
	if hasLostOwner(v, image) && image.Import != nil && len(image.Import.Tags) > 0 {
		untagged := *image.Import
		untagged.Tags = nil
		image.Import = &untagged
	}
	return image
}

// isBeingCreated reports whether the revision that has created a namespace is unfinished.
func isBeingCreated(v *state.Snapshot, owner object.ImageOwner) bool {
	if owner.Stack == "" {
		return false
	}
	for rev := range state.All[*object.Revision](v, object.KindRevision, state.OfStack(owner.Stack)) {
		if rev.Created <= owner.Created && !rev.Status.Phase.Final() {
			return true
		}
	}
	return false
}
