package imagearchive

import (
	"bytes"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
)

// attested returns an index as BuildKit writes it, and the digest of its attestation, which differs in each call.
func attested(images ...v1.Image) (v1.ImageIndex, v1.Hash) {
	var entries []mutate.IndexAddendum
	for _, image := range images {
		entries = append(entries, mutate.IndexAddendum{Add: image, Descriptor: v1.Descriptor{Platform: must(image.ConfigFile()).Platform()}})
	}
	attestation := imageFor("unknown", 10)
	entries = append(entries, mutate.IndexAddendum{Add: attestation, Descriptor: v1.Descriptor{Platform: &v1.Platform{OS: "unknown", Architecture: "unknown"}}})
	return mutate.AppendManifests(empty.Index, entries...), must(attestation.Digest())
}

func TestAttestationsDoNotChangeTheDigest(t *testing.T) {
	digestOf := func(images ...v1.Image) string {
		index, _ := attested(images...)
		a := read(t, bytes.NewReader(ociArchive(t, "shop/web:1", index)), Options{})
		if uploaded := read(t, a.Open(a.Blobs()), Options{}); uploaded.Images[0].Digest != a.Images[0].Digest {
			t.Error("the upload has changed the digest")
		}
		return a.Images[0].Digest
	}
	amd, arm := imageFor("amd64", 10), imageFor("arm64", 10)
	if digestOf(amd) != must(amd.Digest()).String() {
		t.Error("an image for one platform should have the digest of its manifest")
	}
	if both := digestOf(amd, arm); both != digestOf(amd, arm) || both == digestOf(amd, imageFor("arm64", 10)) {
		t.Error("the digest of an index should depend on exactly its runnable manifests")
	}
}

func TestRecordsOfEarlierReleasesKeepTheirDigests(t *testing.T) {
	image := imageFor("amd64", 10)
	first, attestation := attested(image)
	records := read(t, bytes.NewReader(ociArchive(t, "shop/web:1", first, attestation)), Options{}).Images // as a released client uploads it
	for next, keeps := range map[v1.Image]bool{image: true, imageFor("amd64", 10): false} {
		index, attestation := attested(next)
		for _, omitted := range [][]v1.Hash{nil, {attestation}} {
			a := read(t, bytes.NewReader(ociArchive(t, "shop/web:1", index, omitted...)), Options{})
			a.KeepIdentities(records)
			if kept := a.Images[0].Digest == must(first.Digest()).String(); kept != keeps {
				t.Errorf("without %v, the digest was kept: %t, want %t", omitted, kept, keeps)
			}
		}
	}
}
