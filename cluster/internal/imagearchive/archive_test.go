package imagearchive

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/random"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func imageFor(arch string, size int64) v1.Image {
	image := must(random.Image(size, 2))
	config := must(image.ConfigFile())
	config.OS, config.Architecture, config.Config.Volumes = "linux", arch, map[string]struct{}{"/data": {}}
	return must(mutate.ConfigFile(image, config))
}

func dockerArchive(image v1.Image) []byte {
	var b bytes.Buffer
	must(0, tarball.Write(must(name.NewTag("shop/web:1")), image, &b))
	return b.Bytes()
}

// ociArchive returns an archive with an image or index under a name, without some blobs.
func ociArchive(t *testing.T, tag string, image mutate.Appendable, without ...v1.Hash) []byte {
	dir := must(layout.Write(t.TempDir(), mutate.AppendManifests(empty.Index, mutate.IndexAddendum{
		Add: image, Descriptor: v1.Descriptor{Annotations: map[string]string{"org.opencontainers.image.ref.name": tag}},
	})))
	for _, blob := range without {
		must(0, dir.RemoveBlob(blob))
	}
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	must(0, errors.Join(w.AddFS(os.DirFS(string(dir))), w.Close()))
	return b.Bytes()
}

func gzipped(data []byte) []byte {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	must(w.Write(data))
	must(0, w.Close())
	return b.Bytes()
}

func read(t *testing.T, r io.Reader, o Options) *Archive {
	t.Helper()
	a, err := Read(r, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(a.Close)
	return a
}

func TestAnImageKeepsItsDigest(t *testing.T) {
	image := imageFor("x86_64", 1000)
	for form, data := range map[string][]byte{"Docker": dockerArchive(image), "gzip": gzipped(dockerArchive(image)), "OCI": ociArchive(t, "shop/web:1", image)} {
		first := read(t, bytes.NewReader(data), Options{})
		got := first.Images[0]
		if want := "[docker.io/shop/web:1] {[linux/amd64] [/data]} 4"; fmt.Sprint(got.Names(), got.Config, len(got.Import.Blobs)) != want {
			t.Errorf("%s: got %v %+v, want %s", form, got.Config, got.Import, want)
		}
		if form == "OCI" && got.Digest != must(image.Digest()).String() {
			t.Errorf("the digest of the OCI image has changed to %s", got.Digest)
		}
		known := map[string]object.ImageBlob{}
		for _, layer := range got.Import.Blobs[2:] {
			known[layer.Digest] = layer
		}
		if again := read(t, first.Open(got.Import.Blobs[:2]), Options{Known: known}); !reflect.DeepEqual(again.Images, first.Images) {
			t.Errorf("%s: the upload without layers has %+v", form, again.Images)
		}
		if _, err := Read(first.Open(got.Import.Blobs[:2]), Options{}); err == nil || !strings.Contains(err.Error(), "layer 1 is missing") {
			t.Errorf("%s: without unknown layers: %v", form, err)
		}
	}
}

func TestIndexWithSomeOfItsPlatforms(t *testing.T) {
	var index v1.ImageIndex = empty.Index
	variants := map[string]v1.Image{}
	for _, arch := range []string{"amd64", "arm64", "riscv64", "s390x"} {
		variants[arch] = imageFor(arch, 100)
		index = mutate.AppendManifests(index, mutate.IndexAddendum{Add: variants[arch], Descriptor: v1.Descriptor{Platform: &v1.Platform{OS: "linux", Architecture: arch}}})
	}
	data := ociArchive(t, "web:1", index, must(variants["riscv64"].Digest()), must(variants["s390x"].Manifest()).Layers[1].Digest)
	got := read(t, bytes.NewReader(data), Options{}).Images[0]
	if got.Digest != must(index.Digest()).String() || !slices.Equal(got.Config.Platforms, []string{"linux/amd64", "linux/arm64"}) || len(got.Import.Blobs) != 9 {
		t.Errorf("got %+v with %d blobs", got, len(got.Import.Blobs))
	}
}

func TestBadArchives(t *testing.T) {
	image := imageFor("amd64", 100_000)
	docker, oci := dockerArchive(image), ociArchive(t, "web:1", image)
	flipped := func(data []byte, at int) []byte {
		data = slices.Clone(data)
		data[at] ^= 1
		return data
	}
	own, foreign := must(image.ConfigFile()).RootFS.DiffIDs[0], must(imageFor("amd64", 10).ConfigFile()).RootFS.DiffIDs[0]
	for _, c := range []struct {
		data []byte
		want string
	}{
		{nil, "it is empty"},
		{bytes.Repeat([]byte("text\n"), 1000), "not a tar file"},
		{docker[:50_000], "ends too early"},
		{gzipped(oci)[:50_000], "ends too early"},
		{flipped(oci, 50_000), "is damaged"},
		{flipped(docker, 50_000), "layer 1 cannot be unpacked"},
		{bytes.ReplaceAll(docker, []byte(own.Hex), []byte(foreign.Hex)), "layer 1 is damaged"},
		{ociArchive(t, "1.2", image), "the tag 1.2, but no name"},
		{ociArchive(t, "", image), "none of its images has a name"},
		{ociArchive(t, "Web\x1b", image), `"Web\x1b" is not the name`},
	} {
		dir := t.TempDir()
		if _, err := Read(bytes.NewReader(c.data), Options{Dir: dir}); !object.IsCode(err, object.CodeInvalid) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("got %v, want %q", err, c.want)
		}
		if left := must(os.ReadDir(dir)); len(left) > 0 {
			t.Errorf("%s: %v is left", c.want, left)
		}
	}
}

//tier:long
func TestMemoryDoesNotGrowWithTheImage(t *testing.T) {
	allocated := func(size int64) int64 {
		data := dockerArchive(imageFor("amd64", size/2))
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		sent := read(t, bytes.NewReader(data), Options{})
		read(t, sent.Open(sent.Blobs()), Options{})
		runtime.ReadMemStats(&after)
		return int64(after.TotalAlloc - before.TotalAlloc)
	}
	if small, large := allocated(4<<20), allocated(24<<20); large > small+5<<20 {
		t.Errorf("4 MiB allocate %d bytes, and 24 MiB allocate %d", small, large)
	}
}
