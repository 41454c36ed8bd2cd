package imagepin

import (
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

func TestOlderPlansDoNotSpreadAnImport(t *testing.T) {
	imported := object.PinnedImage{Image: "web:1", Digest: "sha256:a", From: object.PinnedByNodes, ImportedFor: "shop"}
	for elsewhere, refused := range map[string]bool{"": true, "sha256:b": true, "sha256:a": false} {
		p := &object.Plan{Images: []object.PinnedImage{imported, {Image: "web:1", Digest: elsewhere}}}
		if err := CheckUnscoped(p); (err != nil) != refused {
			t.Errorf("with the digest %q in another namespace: %v", elsewhere, err)
		}
	}
}
