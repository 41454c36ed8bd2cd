package builder

import (
	"archive/tar"
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/image/builder/buildertest"
	"github.com/berthdev/berth/node/runtime/registrytest"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/validate"
)

var ownBuilder = flag.Bool("own-builder", false, "run all tests, with the builder that make compose has started instead of a private Buildah")

// TestRealBuilder reads the results with tar, go-containerregistry and a real registry.
//
//tier:long
func TestRealBuilder(t *testing.T) {
	if !*ownBuilder {
		for _, entry := range buildertest.Buildah(t) {
			variable, value, _ := strings.Cut(entry, "=")
			t.Setenv(variable, value)
		}
	}
	b := must(Find(t.Context()))
	temporary := t.TempDir()
	t.Setenv("TMPDIR", temporary)
	t.Run("edits", func(t *testing.T) { testEdits(t, b) })
	t.Run("context", func(t *testing.T) { testContext(t, b) })
	t.Run("push", func(t *testing.T) { testPush(t, b) })
	t.Run("secret", func(t *testing.T) { testSecret(t, b) })
	t.Run("interrupt", func(t *testing.T) { testInterrupt(t, b) })
	if left := must(filepath.Glob(temporary + "/berth-*")); len(left) > 0 {
		t.Errorf("temporary files are left: %v", left)
	}
	if list := must(exec.Command(b.Name(), "images").Output()); bytes.Contains(list, []byte("tmp-")) {
		t.Errorf("temporary tags are left:\n%s", list)
	}
}

func testEdits(t *testing.T, b *Builder) {
	r := request(t, "FROM scratch AS app\nCOPY base /\nARG NAME\nCOPY text /$NAME\nFROM app\nCOPY missing /\n")
	r.Target, r.Args = "app", map[string]string{"NAME": "a,b"}
	base := strings.Repeat("base", 25_000)
	os.WriteFile(r.Context+"/base", []byte(base), 0o644)
	os.WriteFile(r.Context+"/.containerignore", []byte("text"), 0o644)
	first, layers := unpackLayout(t, buildArchive(t, b, r))
	known := map[string]object.ImageBlob{}
	for _, layer := range must(must(layers.Image(first)).Manifest()).Layers {
		d := layer.Digest.String()
		known[d] = object.ImageBlob{Digest: d, DiffID: d, Size: object.Bytes(layer.Size)}
	}
	if again, _ := unpackLayout(t, buildArchive(t, b, r)); again != first {
		t.Errorf("an unchanged build has the digest %s instead of %s", again, first)
	}
	countImages := func() int { return len(bytes.Fields(must(exec.Command(b.Name(), "images", "-a", "-q").Output()))) }
	before := countImages()

	os.WriteFile(r.Context+"/text", []byte("edited"), 0o644)
	image := must(b.Build(t.Context(), r))
	partial, complete := readArchive(t, image, known), readArchive(t, image, nil)
	image.Close()
	edited, index := unpackLayout(t, complete)
	if d, _ := unpackLayout(t, partial); d != edited || len(partial) > len(base) {
		t.Errorf("without the known layers, the archive has %d bytes, and the digest %s for %s", len(partial), d, edited)
	}
	if got := filesOf(must(index.Image(edited))); !maps.Equal(got, map[string]string{"base": base, "a,b": "edited"}) {
		t.Errorf("the image has the files %.20q", got)
	}
	if after := countImages(); after != before {
		t.Errorf("the store has grown from %d to %d images", before, after)
	}

	var progress strings.Builder
	r.Target, r.Progress = "", &progress
	if _, err := b.Build(t.Context(), r); err == nil || !strings.Contains(progress.String(), "missing") {
		t.Errorf("a build that lacks a file returned %v and printed:\n%s", err, &progress)
	}
}

func testPush(t *testing.T, b *Builder) {
	registry := registrytest.Start(t)
	registry.Set(registrytest.Faults{Password: "right", Tokens: true})
	r := request(t, "FROM scratch\nCOPY text /\n")
	r.Ref, r.Compress, r.Platforms = registry.Host+"/web:1", true, []string{"linux/arm64", "linux/amd64"}
	archive := buildArchive(t, b, r)
	planned, _ := unpackLayout(t, archive)
	logins := t.TempDir() + "/auth.json"
	t.Setenv("REGISTRY_AUTH_FILE", logins)
	push := func(password string) error {
		os.WriteFile(logins, fmt.Appendf(nil, `{"auths": {%q: {"username": "ci", "password": %q}}}`, registry.Host, password), 0o600)
		return Push(t.Context(), bytes.NewReader(archive), planned.String(), r.Ref)
	}
	if err := push("wrong"); err == nil || !strings.Contains(err.Error(), "refused the credentials of the user ci") {
		t.Errorf("with a wrong password: %v", err)
	}
	if err := errors.Join(push("right"), push("right")); err != nil {
		t.Fatal(err)
	}
	registry.Set(registrytest.Faults{})
	ref := must(name.ParseReference(r.Ref))
	if pushed := must(remote.Head(ref)).Digest; pushed != planned {
		t.Errorf("the registry has %s instead of %s", pushed, planned)
	}
	for _, platform := range r.Platforms {
		image := must(remote.Image(ref, remote.WithPlatform(*must(v1.ParsePlatform(platform)))))
		if err := validate.Image(image); err != nil {
			t.Errorf("%s: %v", platform, err)
		}
	}
}

// An image has the files of its context, and no others.
func testContext(t *testing.T, b *Builder) {
	r := request(t, "FROM scratch\nCOPY . /\n")
	os.WriteFile(r.Context+"/.dockerignore", []byte("text\n"), 0o644)
	d, index := unpackLayout(t, buildArchive(t, b, r))
	if files := filesOf(must(index.Image(d))); len(files) != 2 || files["text"] != "first" {
		t.Errorf("the image has the files %q", files)
	}
}

func testSecret(t *testing.T, b *Builder) {
	r := shellRequest(t, "RUN --mount=type=secret,id=token sha256sum </run/secrets/token >/sum && set >/env")
	checkSum := func(secret string) {
		r.Secrets = map[string]string{"token": secret + ",\n"}
		archive := buildArchive(t, b, r)
		d, index := unpackLayout(t, archive)
		if got := filesOf(must(index.Image(d)))["sum"]; got != fmt.Sprintf("%x  -\n", sha256.Sum256([]byte(r.Secrets["token"]))) {
			t.Errorf("the build has read another secret, with the sum %s", got)
		}
		if bytes.Contains(archive, []byte(secret)) {
			t.Error("the image contains the secret")
		}
	}
	r.Rebuild = true // Builders use their cache even if a secret has changed.
	checkSum(rand.Text())
	if *ownBuilder {
		checkSum(rand.Text())
	}
}

func testInterrupt(t *testing.T, b *Builder) {
	if !*ownBuilder {
		t.Skip("make compose runs it")
	}
	marker, secret := rand.Text(), rand.Text()
	r := shellRequest(t, "RUN sleep 180; echo "+marker)
	r.Secrets = map[string]string{"token": secret}
	ctx, cancel := context.WithCancel(t.Context())
	result := make(chan error, 1)
	go func() {
		_, err := b.Build(ctx, r)
		result <- err
	}()
	awaitProcess := func(want bool) {
		deadline := time.Now().Add(2 * time.Minute)
		for tick := time.Tick(100 * time.Millisecond); inProcessList(marker) != want; {
			if now := <-tick; now.After(deadline) {
				t.Fatalf("whether the step runs has not become %t", want)
			}
		}
	}
	awaitProcess(true)
	if inProcessList(secret) {
		t.Error("the process list shows the secret")
	}
	cancel()
	if err := <-result; !errors.Is(err, context.Canceled) {
		t.Errorf("the interrupted build returned %v", err)
	}
	awaitProcess(false)
}

func inProcessList(text string) bool {
	for _, path := range must(filepath.Glob("/proc/[0-9]*/cmdline")) {
		if arguments, _ := os.ReadFile(path); bytes.Contains(arguments, []byte(text)) {
			return true
		}
	}
	return false
}

// request returns a build whose context has the file text.
func request(t *testing.T, dockerfile string) Request {
	r := Request{Ref: "berth.invalid/" + filepath.Base(t.Name()) + ":1", Context: t.TempDir(), Dockerfile: t.TempDir() + "/file", Progress: t.Output()}
	os.WriteFile(r.Dockerfile, []byte(dockerfile), 0o644)
	os.WriteFile(r.Context+"/text", []byte("first"), 0o644)
	return r
}

// shellRequest returns a build that runs an instruction with a few programs of this machine.
func shellRequest(t *testing.T, instruction string) Request {
	r := request(t, "FROM scratch\nCOPY . /\n"+instruction+"\n")
	const script = `cp --parents --dereference $(ldd /bin/sh /bin/sleep /usr/bin/sha256sum | grep -o '/[^ :]*' | sort -u) "$0"`
	must(exec.Command("sh", "-c", script, r.Context).Output())
	return r
}

func buildArchive(t *testing.T, b *Builder, r Request) []byte {
	t.Helper()
	image, err := b.Build(t.Context(), r)
	if err != nil {
		t.Fatal(err)
	}
	defer image.Close()
	return readArchive(t, image, nil)
}

func readArchive(t *testing.T, image *Image, known map[string]object.ImageBlob) []byte {
	t.Helper()
	r, err := image.Open(t.Context(), known)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	return must(io.ReadAll(r))
}

// unpackLayout returns the digest of the image in an archive, and the archive's index.
func unpackLayout(t *testing.T, archive []byte) (v1.Hash, v1.ImageIndex) {
	cmd := exec.Command("tar", "-x")
	cmd.Dir, cmd.Stdin = t.TempDir(), bytes.NewReader(archive)
	must(cmd.Output())
	index := must(layout.ImageIndexFromPath(cmd.Dir))
	return must(index.IndexManifest()).Manifests[0].Digest, index
}

func filesOf(image v1.Image) map[string]string {
	flat := mutate.Extract(image)
	defer flat.Close()
	files := map[string]string{}
	entries := tar.NewReader(flat)
	for h, err := entries.Next(); err == nil; h, err = entries.Next() {
		files[h.Name] = string(must(io.ReadAll(entries)))
	}
	return files
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
