package imagepin

import (
	"fmt"
	"testing"

	"github.com/berthdev/berth/cluster/internal/caller"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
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

func TestUnresolvedImagesAreNotCopiedForEachOne(t *testing.T) {
	p, r := &object.Plan{}, caller.Reader{State: state.New().Snapshot()}
	for i := range 1000 {
		p.Images = append(p.Images, object.PinnedImage{Image: fmt.Sprint("web:", i)})
	}
	if n := testing.AllocsPerRun(1, func() { FromOwnPods(r, p, true) }); n > 200 {
		t.Errorf("%d images need %.0f allocations", len(p.Images), n)
	}
}
