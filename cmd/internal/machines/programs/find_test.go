package programs

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/hcl/modules"
)

const testVersion = "0.3.0-dev.1+abc1234"

// isolate gives a test its own cache of programs, keeps Go offline, and returns an empty directory.
func isolate(t *testing.T) string {
	home := t.TempDir()
	for _, name := range []string{"HOME", "XDG_CACHE_HOME", "LocalAppData"} {
		t.Setenv(name, home)
	}
	t.Setenv("PATH", "")
	t.Setenv("GOPROXY", "off")
	return t.TempDir()
}

func write(t *testing.T, path, text string) {
	os.MkdirAll(filepath.Dir(path), 0o755)
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

// release writes archives and Debian packages whose content ends with a text.
func release(t *testing.T, dir, text string) { releaseOf(t, testVersion, dir, text) }

func releaseOf(t *testing.T, number, dir, text string) {
	var sums strings.Builder
	for _, arch := range []string{"amd64", "arm64"} {
		base := "berth_" + number + "_linux_" + arch
		var archive bytes.Buffer
		compressed := gzip.NewWriter(&archive)
		files := tar.NewWriter(compressed)
		for _, name := range []string{"docs/berth", "berth"} {
			content := name + " " + arch + " " + text
			files.WriteHeader(&tar.Header{Name: base + "/" + name, Size: int64(len(content))})
			io.WriteString(files, content)
		}
		files.Close()
		compressed.Close()
		for name, content := range map[string]string{base + ".tar.gz": archive.String(), base + ".deb": "deb " + arch + " " + text} {
			write(t, filepath.Join(dir, name), content)
			fmt.Fprintf(&sums, "%x  %s\n", sha256.Sum256([]byte(content)), name)
		}
	}
	write(t, filepath.Join(dir, checksumsFile), sums.String())
}

// outcome returns the content of the program that is found, or the error with its hint.
func outcome(t *testing.T, f *Finder, arch string, packager Packager) string {
	p, err := f.Find(t.Context(), arch, packager)
	if e, ok := errors.AsType[*object.Error](err); ok {
		return e.Message + "\n" + e.Hint
	}
	if err != nil {
		return err.Error()
	}
	file, err := p.Open()
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	content, _ := io.ReadAll(file)
	if sum := fmt.Sprintf("%x", sha256.Sum256(content)); sum != p.SHA256 {
		t.Errorf("the checksum is %s instead of %s", p.SHA256, sum)
	}
	return string(content)
}

func expect(t *testing.T, got, want string) {
	t.Helper()
	if !strings.Contains(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestDirectoryIsPinned(t *testing.T) {
	dir := isolate(t)
	find := func(arch string, packager Packager) string {
		return outcome(t, &Finder{Dir: dir, Source: "dist", Version: testVersion}, arch, packager)
	}
	expect(t, find("amd64", ""), "output of make release")
	release(t, filepath.Join(dir, "dist"), "first")
	for packager, want := range map[Packager]string{"": "berth amd64 first", Deb: "deb amd64 first", RPM: "berth amd64 first"} {
		if got := find("amd64", packager); got != want {
			t.Errorf("got %q for %q, want %q", got, packager, want)
		}
	}

	release(t, filepath.Join(dir, "dist"), "second")
	modules.New(t.Context(), dir, modules.Init).Save()
	expect(t, find("arm64", ""), "but .berth.lock.hcl pins")
	modules.New(t.Context(), dir, modules.Upgrade).Save()
	expect(t, find("arm64", ""), "berth arm64 second")
}

func TestDownloadsAreVerifiedAndCached(t *testing.T) {
	dir, dist := isolate(t), t.TempDir()
	release(t, dist, "first")
	server := httptest.NewServer(http.FileServer(http.Dir(dist)))
	defer server.Close()
	find := func(arch string) string {
		return outcome(t, &Finder{Dir: dir, Source: server.URL + "/?key=secret", Version: testVersion}, arch, "")
	}
	expect(t, find("amd64"), "berth amd64 first")
	release(t, dist, "second")
	expect(t, find("arm64"), "The file is damaged or was replaced")
	os.RemoveAll(dist)
	expect(t, find("amd64"), "berth amd64 first")
	expect(t, find("arm64"), "arm64.tar.gz: the server answered with status 404")
}

func TestMissingProgram(t *testing.T) {
	dir := isolate(t)
	release(t, dir, "")
	got := outcome(t, &Finder{Dir: dir, Source: dir, Version: "9.0.0"}, "arm64", "")
	for _, want := range []string{"does not list berth_9.0.0_linux_arm64.tar.gz", "This client is Berth", "Go is not installed"} {
		expect(t, got, want)
	}
	expect(t, outcome(t, &Finder{Version: "latest"}, "arm64", ""), "is not a version")
	if _, err := parseSource(dir, "http://releases.example"); err == nil {
		t.Error("accepted a URL without HTTPS")
	}
}

func TestPublishedReleaseIsTheDefault(t *testing.T) {
	dir, published := isolate(t), t.TempDir()
	releaseOf(t, "9.1.0", published+"/v9.1.0", "published")
	releaseOf(t, "9.1.0", published+"/mirror", "mirrored")
	server := httptest.NewServer(http.FileServer(http.Dir(published)))
	defer server.Close()
	finder := func(v string) *Finder { return &Finder{Dir: dir, Downloads: server.URL, Version: v} }

	expect(t, outcome(t, finder("9.1.0"), "arm64", ""), "berth arm64 published")
	expect(t, outcome(t, finder("9.1.0"), "arm64", Deb), "deb arm64 published")
	mirrored := &Finder{Dir: t.TempDir(), Source: published + "/mirror", Downloads: server.URL, Version: "9.1.0"}
	expect(t, outcome(t, mirrored, "arm64", ""), "berth arm64 mirrored")

	// An unpublished version can still be built, but a replaced file ends the search.
	expect(t, outcome(t, finder("9.2.0"), "arm64", ""), "status 404.\n- It cannot be built")
	releaseOf(t, "9.1.0", published+"/v9.1.0", "replaced")
	expect(t, outcome(t, finder("9.1.0"), "amd64", ""), "is damaged or was replaced")
	if got := outcome(t, finder(testVersion), "arm64", ""); strings.Contains(got, server.URL) {
		t.Errorf("a development build was requested: %s", got)
	}
}
