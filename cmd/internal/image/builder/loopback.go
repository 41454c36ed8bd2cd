package builder

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"runtime"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

// docker save reads every layer. docker push leaves out those that a registry claims to have, with both image stores. So a
// small change is exported by a push to this process.

// dockerImage is a part of the output of docker image inspect.
type dockerImage struct {
	ID     digest.Digest // of the configuration, or with containerd's store of the manifest
	Size   int64
	RootFS struct{ Layers []digest.Digest }
}

var errSaveIsBetter = errors.New("a push would not be faster than docker save")

// exportChanges exports an image without reading its known layers. After an error, docker save still works.
func (b *Builder) exportChanges(ctx context.Context, tag string, dir directory, known map[string]object.ImageBlob) (exported, error) {
	if len(known) == 0 || startsEmpty() || !b.isLocal(ctx) {
		return exported{}, errSaveIsBetter
	}
	image, err := b.inspect(ctx, tag)
	if err != nil {
		return exported{}, err
	}
	var unchanged int64
	for _, layer := range image.RootFS.Layers {
		unchanged += int64(known[layer.String()].Size)
	}
	if unchanged < image.Size/2 { // A push may have to compress the new layers.
		return exported{}, errSaveIsBetter
	}

	r, err := startReceiver(dir)
	if err != nil {
		return exported{}, err
	}
	defer r.close()
	if err := b.run(ctx, nil, "tag", tag, r.tag); err != nil {
		return exported{}, err
	}
	defer b.untag(r.tag)

	// Only the manifest shows which compressed blobs are new, so there may be a second push.
	missing := []digest.Digest{image.ID}
	for range 2 {
		if err := r.receive(ctx, b, missing); err != nil {
			return exported{}, err
		}
		manifest, err := r.manifestOf(image)
		if err != nil {
			return exported{}, err
		}
		if missing = missingBlobs(dir, image, manifest, known); len(missing) == 0 {
			return filesIn(manifest), nil
		}
	}
	return exported{}, errors.New("the push lacks new layers")
}

// isLocal is false if the engine is known to run in a virtual machine or on another host.
func (b *Builder) isLocal(ctx context.Context) bool {
	if runtime.GOOS != "linux" {
		return false
	}
	var host strings.Builder
	err := b.run(ctx, &host, "context", "inspect", "--format", "{{.Endpoints.docker.Host}}")
	return err == nil && strings.HasPrefix(host.String(), "unix://")
}

// startsEmpty reports whether the engine is new in each job. Its classic store skips only layers that it has pushed or pulled.
func startsEmpty() bool { return os.Getenv(cacheVariable) != "" }

func (b *Builder) inspect(ctx context.Context, tag string) (image dockerImage, err error) {
	var text strings.Builder
	if err := b.run(ctx, &text, "image", "inspect", "--format", "{{json .}}", tag); err != nil {
		return image, err
	}
	err = json.Unmarshal([]byte(text.String()), &image)
	return image, err
}

func (b *Builder) untag(tag string) {
	ctx, cancel := context.WithTimeout(context.Background(), cleanupTimeout)
	defer cancel()
	_ = b.run(ctx, nil, "rmi", tag) // A leftover only takes space.
}

func missingBlobs(dir directory, image dockerImage, manifest ocispec.Manifest, known map[string]object.ImageBlob) []digest.Digest {
	needed := []digest.Digest{manifest.Config.Digest}
	for i, layer := range manifest.Layers {
		if _, isKnown := known[image.RootFS.Layers[i].String()]; !isKnown {
			needed = append(needed, layer.Digest)
		}
	}
	return slices.DeleteFunc(needed, func(d digest.Digest) bool {
		_, err := dir.Stat(blobPath(d))
		return err == nil
	})
}
