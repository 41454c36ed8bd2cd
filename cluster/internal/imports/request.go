package imports

import (
	"fmt"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
)

// No quota applies to a namespace before it exists. These limits apply instead, to the unused images of all such
// namespaces that one caller may write, so that further names give no further room.
const (
	maxPendingImages              = 200
	maxPendingSize   object.Bytes = 20 << 30
)

// Request describes an import.
type Request struct {
	Namespace string // empty for the whole cluster
	// Replace lets the tag of a built image move to another digest.
	Replace bool
	// MayWrite reports whether the caller may change the images of a namespace.
	MayWrite func(namespace string) bool
}

// checkRoom refuses further images and blobs that exceed the limits of the namespace.
func (q Request) checkRoom(v *state.Snapshot, images int, blobs []object.ImageBlob) error {
	if NamespaceExists(v, q.Namespace) {
		return checkQuota(v, q.Namespace, blobs)
	}
	sizes := map[string]object.Bytes{}
	add := func(blobs []object.ImageBlob) {
		for _, b := range blobs {
			sizes[b.Digest] = b.Size
		}
	}
	add(blobs)
	uses := usesOfRecords(v)
	for r := range v.ImportedImages() {
		_, used := uses[r.Ref()]
		if !used && !NamespaceExists(v, r.Spec.Namespace) && q.MayWrite(r.Spec.Namespace) {
			images++
			add(r.Spec.Import.Blobs)
		}
	}
	var total object.Bytes
	for _, size := range sizes {
		total += size
	}
	if images <= maxPendingImages && total <= maxPendingSize {
		return nil
	}
	return &object.Error{Code: object.CodeTooLarge,
		Message: fmt.Sprintf("your namespaces that do not exist yet would have %d images with %s, and the limit is %d images with %s", images, total.Human(), maxPendingImages, maxPendingSize.Human()),
		Hint:    "Create the namespace " + q.Namespace + " first, or remove images that berth get image_records lists: berth image remove -n NAMESPACE --unused"}
}

// checkTags refuses to move the tag of a built image. Two builds of the same source may differ, and the second one would
// replace all pods for nothing.
func (q Request) checkTags(v *state.Snapshot, images []object.ImageRecordSpec) error {
	if q.Replace {
		return nil
	}
	imported := plan.NewImportedImages(v.ImportedImages())
	for _, image := range images {
		for _, tag := range image.Import.Tags {
			first := imported.Find(q.Namespace, tag)
			if object.IsBuiltImage(tag) && first != nil && first.Spec.Digest != image.Digest {
				return &object.Error{Code: object.CodeExists,
					Message: fmt.Sprintf("the cluster already has another build of %s, with the digest %.19s", tag, first.Spec.Digest),
					Hint:    "Make a new plan to use that build, or replace it with: berth apply --rebuild"}
			}
		}
	}
	return nil
}
