package ociarchive

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

// TestMain makes files with the modes that the tests name, whatever the user's umask is.
func TestMain(m *testing.M) {
	syscall.Umask(0o022)
	os.Exit(m.Run())
}

// program returns the path of a small file that stands for a binary.
func program(t *testing.T) string {
	t.Helper()
	binary := filepath.Join(t.TempDir(), "web")
	if err := os.WriteFile(binary, []byte("#!program"), 0o755); err != nil {
		t.Fatal(err)
	}
	return binary
}

func write(t *testing.T, name string, c Config) []byte {
	t.Helper()
	var b bytes.Buffer
	if err := Write(&b, name, program(t), c); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func TestWrite(t *testing.T) {
	c := Config{Env: []string{"A=b"}, Args: []string{"serve"}, User: "7:8", Ports: []string{"80/tcp"}, Arch: "arm64",
		Files: map[string][]byte{"/etc/passwd": []byte("root"), "/www/index.html": []byte("hello")}}
	archive := write(t, "shop/web:1", c)
	if !bytes.Equal(archive, write(t, "shop/web:1", c)) {
		t.Error("equal input gave different bytes")
	}
	files := map[string][]byte{}
	for r := tar.NewReader(bytes.NewReader(archive)); ; {
		h, err := r.Next()
		if err == io.EOF {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
		if files[h.Name], err = io.ReadAll(r); err != nil {
			t.Fatal(err)
		}
		if hex, ok := strings.CutPrefix(h.Name, "blobs/sha256/"); ok && digest.FromBytes(files[h.Name]).Encoded() != hex {
			t.Errorf("%s has another content than its name says", h.Name)
		}
	}
	decode := func(d digest.Digest, into any) {
		t.Helper()
		if err := json.Unmarshal(files["blobs/sha256/"+d.Encoded()], into); err != nil {
			t.Fatal(err)
		}
	}
	var index ocispec.Index
	if err := json.Unmarshal(files["index.json"], &index); err != nil || len(index.Manifests) != 1 {
		t.Fatalf("index: %v, %+v", err, index)
	}
	if n := index.Manifests[0].Annotations[ocispec.AnnotationRefName]; n != "shop/web:1" {
		t.Errorf("name %q", n)
	}
	var m ocispec.Manifest
	decode(index.Manifests[0].Digest, &m)
	var img ocispec.Image
	decode(m.Config.Digest, &img)
	if img.Architecture != "arm64" || img.Config.User != "7:8" || img.Config.Entrypoint[0] != "/web" || img.Config.Cmd[0] != "serve" {
		t.Errorf("configuration %+v", img)
	}
	if len(m.Layers) != 1 || int64(len(files["blobs/sha256/"+m.Layers[0].Digest.Encoded()])) != m.Layers[0].Size {
		t.Errorf("layers %+v", m.Layers)
	}
}

func TestWriteErrors(t *testing.T) {
	if err := Write(io.Discard, "a:1", "/no/such/file", Config{}); err == nil || !strings.Contains(err.Error(), "/no/such/file") {
		t.Errorf("missing binary: %v", err)
	}
	if err := Write(io.Discard, " ", program(t), Config{}); err == nil {
		t.Error("an image without a name was written")
	}
	if err := Write(failing{}, "a:1", program(t), Config{}); err == nil {
		t.Error("a failing writer was not noticed")
	}
}

type failing struct{}

func (failing) Write([]byte) (int, error) { return 0, io.ErrShortWrite }

func TestRoot(t *testing.T) {
	root := t.TempDir()
	for name, mode := range map[string]os.FileMode{"bin/tool": 0o755, "etc/motd": 0o600, "etc/passwd": 0o644} {
		if err := errors.Join(os.MkdirAll(filepath.Dir(filepath.Join(root, name)), 0o750), os.WriteFile(filepath.Join(root, name), []byte("of the root"), mode)); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink("tool", filepath.Join(root, "bin/sh")); err != nil {
		t.Fatal(err)
	}
	var got []string
	read := func(name string, r io.Reader) {
		for layer := tar.NewReader(r); ; {
			h, err := layer.Next()
			if err == io.EOF {
				return
			} else if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			b, err := io.ReadAll(layer)
			if err != nil {
				t.Fatal(err)
			}
			got = append(got, fmt.Sprintf("%s %o %d %s%s", h.Name, h.Mode, h.Uid, h.Linkname, b))
		}
	}
	archive := tar.NewReader(bytes.NewReader(write(t, "a:1", Config{Root: root, Files: map[string][]byte{"/etc/passwd": []byte("given")}})))
	for h, err := archive.Next(); err == nil; h, err = archive.Next() {
		if zip, err := gzip.NewReader(archive); err == nil {
			read(h.Name, zip)
		}
	}
	slices.Sort(got)
	want := []string{"bin/ 750 0 ", "bin/sh 777 0 tool", "bin/tool 755 0 of the root", "dev/ 755 0 ", "etc/ 755 0 ", "etc/motd 600 0 of the root",
		"etc/passwd 644 0 given", "proc/ 755 0 ", "sys/ 755 0 ", "tmp/ 1777 0 ", "web 755 0 #!program"}
	if !slices.Equal(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
	if err := Write(io.Discard, "a:1", program(t), Config{Root: "/no/such/directory"}); err == nil || !strings.Contains(err.Error(), "/no/such/directory") {
		t.Errorf("a root that does not exist: %v", err)
	}
}

// A packed image is pinned by its digest, so another compiler must not change that.
func TestDigestIsStable(t *testing.T) {
	archive := write(t, "shop/web:1", Config{Arch: "amd64"})
	const want = "sha256:73cb6b2b478182505e6ad322bc97e369602ebdbf5b000fe42ae51b2a00f1bce5"
	if got := digest.FromBytes(archive); got != want {
		t.Errorf("the archive has the digest %s, want %s", got, want)
	}
}
