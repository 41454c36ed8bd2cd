package builder

import (
	"slices"
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/random"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/opencontainers/go-digest"
)

// TestReceiver pushes with go-containerregistry. TestReleaseSpeed and make compose push with Docker.
//
//tier:basic
func TestReceiver(t *testing.T) {
	dir := must(newDirectory())
	defer dir.discard()
	r := must(startReceiver(dir))
	defer r.close()
	built := must(random.Image(1000, 2))
	image := dockerImage{ID: digest.Digest(must(built.ConfigName()).String())}
	for _, layer := range must(built.ConfigFile()).RootFS.DiffIDs {
		image.RootFS.Layers = append(image.RootFS.Layers, digest.Digest(layer.String()))
	}
	known := map[string]object.ImageBlob{image.RootFS.Layers[0].String(): {}}

	for _, want := range []int{2, 0} {
		if err := remote.Write(must(name.ParseReference(r.tag)), built); err != nil {
			t.Fatal(err)
		}
		if r.wanted = missingBlobs(dir, image, must(r.manifestOf(image)), known); len(r.wanted) != want {
			t.Fatalf("%d blobs should be missing: %v", want, r.wanted)
		}
	}
	manifest := must(r.manifestOf(image))
	if absent := missingBlobs(dir, image, manifest, nil); !slices.Equal(absent, []digest.Digest{manifest.Layers[0].Digest}) {
		t.Errorf("only the known layer should be absent: %v", absent)
	}

	if err := remote.Write(must(name.ParseReference(r.tag)), must(random.Image(1000, 2))); err != nil {
		t.Fatal(err)
	}
	if _, err := r.manifestOf(image); err == nil {
		t.Error("another image is accepted")
	}
}
