package state

import (
	"iter"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// ImageRecord returns the record that the pods of a namespace have for a reference with a digest, or nil.
// An import counts before a record from a registry.
func (v *Snapshot) ImageRecord(namespace, image string) (found *object.ImageRecord) {
	_, digest, pinned := strings.Cut(image, "@")
	if !pinned {
		return nil
	}
	for _, in := range []string{"", namespace} {
		if r, ok := Find[*object.ImageRecord](v, object.ImageRecordOf(in, digest)); ok && r.Spec.Digest == digest && (found == nil || r.Spec.Import != nil) {
			found = r
		}
	}
	return found
}

// ImportedImages yields the records of all imported images.
func (v *Snapshot) ImportedImages() iter.Seq[*object.ImageRecord] {
	return func(yield func(*object.ImageRecord) bool) {
		for r := range All[*object.ImageRecord](v, object.KindImageRecord) {
			if r.Spec.Import != nil && !yield(r) {
				return
			}
		}
	}
}

// ImportedSize returns the size of the images that were imported into a namespace, together with further blobs.
// Each blob counts once.
func (v *Snapshot) ImportedSize(namespace string, further ...object.ImageBlob) (total object.Bytes) {
	seen := map[string]bool{}
	add := func(blobs []object.ImageBlob) {
		for _, b := range blobs {
			if !seen[b.Digest] {
				seen[b.Digest], total = true, total+b.Size
			}
		}
	}
	for r := range v.ImportedImages() {
		if r.Spec.Namespace == namespace {
			add(r.Spec.Import.Blobs)
		}
	}
	add(further)
	return total
}

// VolumeSize returns how much of its storage quota the volumes of a namespace use.
func (v *Snapshot) VolumeSize(namespace string) object.Bytes {
	return v.storageDemand(namespace, StorageChanges{}).total
}
