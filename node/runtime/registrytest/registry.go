// Package registrytest runs a real image registry for tests, behind a proxy on loopback that throttles, stalls, limits
// requests and checks passwords. It needs the program docker-registry, which make servers provides.
package registrytest

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/random"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

// Registry is a running registry. Its methods can be called concurrently.
type Registry struct {
	// Host is the address of the proxy, with which the names of its images begin.
	Host string

	backend *http.Transport

	mu       sync.Mutex
	faults   Faults
	changed  chan struct{} // closed and replaced when the faults change
	requests []Request
}

// Start starts a registry that ends with the test. It skips the test if the program is missing.
func Start(t testing.TB) *Registry {
	t.Helper()
	socket := startBackend(t)
	r := &Registry{changed: make(chan struct{}), backend: &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", socket)
	}}}
	proxy := httptest.NewServer(http.HandlerFunc(r.serve))
	r.Host = proxy.Listener.Addr().String()
	t.Cleanup(func() {
		r.Set(Faults{Down: true})
		proxy.Close()
		r.backend.CloseIdleConnections()
	})
	return r
}

const configuration = `version: 0.1
log: {level: error, accesslog: {disabled: true}}
storage: {filesystem: {rootdirectory: %q}, delete: {enabled: true}}
http: {net: unix, addr: %q, relativeurls: true}
`

// startBackend starts docker-registry, and returns its socket once it answers.
func startBackend(t testing.TB) string {
	t.Helper()
	path := program(t)
	dir, err := os.MkdirTemp("", "registry") // the path of t.TempDir can be too long for a socket
	must(t, err)
	t.Cleanup(func() { must(t, os.RemoveAll(dir)) })
	socket, config := filepath.Join(dir, "socket"), filepath.Join(dir, "config.yml")
	must(t, os.WriteFile(config, fmt.Appendf(nil, configuration, dir, socket), 0o600))
	var output bytes.Buffer
	cmd := exec.Command(path, "serve", config) // t.Context would end it before the cleanups that still use it
	cmd.Env, cmd.Stderr = []string{"OTEL_TRACES_EXPORTER=none"}, &output
	must(t, cmd.Start())
	ended := make(chan struct{})
	go func() {
		_ = cmd.Wait() // it is killed
		close(ended)
	}()
	t.Cleanup(func() {
		_ = cmd.Process.Kill() // it may have ended
		<-ended
	})
	for timeout := time.After(2 * time.Minute); ; {
		if c, err := net.Dial("unix", socket); err == nil {
			c.Close()
			return socket
		}
		select {
		case <-ended:
			t.Fatalf("docker-registry has ended: %s", &output)
		case <-timeout:
			t.Fatal("docker-registry does not answer")
		case <-time.After(10 * time.Millisecond):
		}
	}
}

// program finds docker-registry in PATH, or in bin/tools/bin of the repository.
func program(t testing.TB) string {
	t.Helper()
	candidates := []string{"docker-registry"}
	for dir, _ := os.Getwd(); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		candidates = append(candidates, filepath.Join(dir, "bin", "tools", "bin", "docker-registry"))
	}
	for _, candidate := range candidates {
		if path, err := exec.LookPath(candidate); err == nil {
			return path
		}
	}
	t.Skip("needs docker-registry, in PATH or in bin/tools/bin")
	return ""
}

// Push stores an image or index under a name such as shop/web:1, whatever the faults are. It returns the full reference.
func (r *Registry) Push(t testing.TB, tag string, image remote.Taggable) string {
	t.Helper()
	ref, err := name.ParseReference(r.Host+"/"+tag, name.Insecure)
	must(t, err)
	must(t, remote.Push(ref, image, remote.WithTransport(r.backend), remote.WithContext(t.Context())))
	return ref.String()
}

// Delete deletes the manifest of a name such as shop/web@sha256:…, whatever the faults are.
func (r *Registry) Delete(t testing.TB, image string) {
	t.Helper()
	ref, err := name.ParseReference(r.Host+"/"+image, name.Insecure)
	must(t, err)
	must(t, remote.Delete(ref, remote.WithTransport(r.backend), remote.WithContext(t.Context())))
}

// Image returns a new image for this machine. It has the given layers, and then one with size random bytes. Its entry
// point is /program.
func Image(t testing.TB, size int64, layers ...v1.Layer) v1.Image {
	t.Helper()
	noise, err := random.Layer(size, types.DockerLayer)
	must(t, err)
	image, err := mutate.ConfigFile(empty.Image, &v1.ConfigFile{
		OS: "linux", Architecture: runtime.GOARCH, RootFS: v1.RootFS{Type: "layers"}, Config: v1.Config{Entrypoint: []string{"/program"}},
	})
	must(t, err)
	image, err = mutate.AppendLayers(image, append(layers, noise)...)
	must(t, err)
	return image
}

// Program returns a layer that has a static executable as /program.
func Program(t testing.TB, path string) v1.Layer {
	t.Helper()
	data, err := os.ReadFile(path)
	must(t, err)
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	must(t, w.WriteHeader(&tar.Header{Name: "program", Mode: 0o755, Size: int64(len(data))}))
	_, err = w.Write(data)
	must(t, errors.Join(err, w.Close()))
	layer, err := tarball.LayerFromOpener(func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(archive.Bytes())), nil })
	must(t, err)
	return layer
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
