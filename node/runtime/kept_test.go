package runtime

import (
	"bytes"
	"compress/gzip"
	"context"
	"io"
	"testing"

	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"github.com/berthdev/berth/node/runtime/container"
	"github.com/berthdev/berth/node/runtime/registrytest"
)

// wantedImages is a cluster that needs some images.
type wantedImages []string

func (wantedImages) Pods() []container.Pod                            { return nil }
func (w wantedImages) NeededImages(context.Context) ([]string, error) { return w, nil }

func TestCopyOfAPulledImage(t *testing.T) {
	t.Parallel()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	registry := registrytest.Start(t)
	first, second := puller{open(t, testConfig(t))}, puller{open(t, testConfig(t))}
	t.Cleanup(func() { first.Close(); second.Close() })

	// The node has unpacked the base layer from another blob, so containerd would not download it.
	base := registrytest.Image(t, 1000)
	first.wants(t, "", "shop", registry.Push(t, "base:1", base), "missing", "")
	layers, err := base.Layers()
	check(err)
	recompressed, err := tarball.LayerFromOpener(layers[0].Uncompressed, tarball.WithCompressionLevel(gzip.BestCompression))
	check(err)
	ref := registry.Push(t, "web:1", registrytest.Image(t, 10, recompressed))
	registry.Set(registrytest.Faults{Password: "one"})
	pin := "@" + first.wants(t, "", "bank", ref, "missing", "one").Digest

	for namespace, name := range map[string]string{"shop": ref + pin, "bank": registry.Host + "/other" + pin} {
		if _, err := first.DescribePulled(t.Context(), namespace, name); !container.IsImageFault(err, container.ImageAbsent) {
			t.Errorf("%s for %s: %v", name, namespace, err)
		}
	}
	content, err := first.DescribePulled(t.Context(), "bank", ref+pin)
	check(err)
	kept := container.Import{Repository: content.Repository, MediaType: content.MediaType, Blobs: content.Blobs, Namespace: "bank", Pulled: true,
		Fetch: func(b container.Blob, write func(io.Reader) error) error {
			var blob bytes.Buffer
			check(first.SendBlob(t.Context(), b.Digest, &blob))
			return write(&blob)
		}}
	check(first.StoreImage(t.Context(), kept))
	check(second.StoreImage(t.Context(), kept))

	_, err = second.Collect(t.Context(), CollectPolicy{Wanted: wantedImages{ref + pin}})
	check(err)
	_, err = second.Pull(t.Context(), container.Pull{Ref: ref + pin, Namespace: "bank", Policy: container.PullNever, SkipNamespaceImports: true})
	check(err)
	second.wants(t, container.ImageAbsent, "shop", ref+pin, "never", "")
	second.wants(t, container.ImageAbsent, "bank", registry.Host+"/other"+pin, "never", "")
	_, err = second.Collect(t.Context(), CollectPolicy{Wanted: wantedImages{}})
	check(err)
	second.wants(t, container.ImageAbsent, "bank", ref+pin, "never", "")
}
