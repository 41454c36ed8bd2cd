package runtime

import (
	"bytes"
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/node/runtime/container"
	"github.com/berthdev/berth/node/runtime/runtimetest"
)

// needs is what a cluster wants to keep.
type needs struct {
	images []string
	err    error
}

func (needs) Pods() []container.Pod                            { return nil }
func (n needs) NeededImages(context.Context) ([]string, error) { return n.images, n.err }

// The cases share one containerd, since starting it takes longer than they do.
func TestTheNodeIsProtected(t *testing.T) {
	c := testConfig(t)
	c.Registries = t.TempDir()
	r := open(t, c)
	t.Cleanup(func() { _ = r.Close() })
	w := runtimetest.NewWorld(t, r)

	t.Run("a read-only mount covers the mounts below it", func(t *testing.T) {
		p, dir := w.For(t), t.TempDir()
		disk := filepath.Join(dir, "disk")
		if err := errors.Join(os.Mkdir(disk, 0o755), unix.Mount("tmpfs", disk, "tmpfs", 0, "size=1m")); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = unix.Unmount(disk, unix.MNT_DETACH) })
		for i, readOnly := range []bool{false, true} {
			s := p.Spec(fmt.Sprint("c", i), "write", "/host/disk/file", "x")
			s.Mounts = []container.Mount{{Source: dir, Target: "/host", ReadOnly: readOnly}}
			if code, log := p.Run(s); (code != 0) != readOnly {
				t.Errorf("read-only %t: exit code %d, %q", readOnly, code, log)
			}
		}
	})

	t.Run("what a container writes is measured", func(t *testing.T) {
		p := w.For(t)
		started := p.Start(p.Spec("c", "write", "/file", string(bytes.Repeat([]byte("x"), 100<<10))))
		p.End(started.ID)
		if n, err := r.Written(t.Context(), started.ID); err != nil || n < 100<<10 || n > 300<<10 {
			t.Errorf("%d bytes, %v", n, err)
		}
	})

	t.Run("containers together stay within the memory of the node", func(t *testing.T) {
		if load, err := r.Limit(160 << 20); err != nil || load.MemoryLimit != 160<<20 || load.PIDsLimit != processesForPods() {
			t.Fatalf("%+v, %v", load, err)
		}
		p := w.For(t)
		small := p.Spec("small", "wait")
		small.Resources = container.Resources{Memory: 32 << 20, MemoryLimit: 32 << 20}
		bystander := p.Start(small)
		for i, limit := range []int64{0, 1 << 30, 32 << 20} {
			s := p.Spec(fmt.Sprint("eats", i), "eat")
			s.Resources.MemoryLimit = limit
			if e := p.End(p.Start(s).ID); !e.OOM || e.NodeOOM != (limit != 32<<20) {
				t.Errorf("with a limit of %d: %+v", limit, e)
			}
		}
		if s, _ := p.Status(bystander.ID); s.State != container.Running {
			t.Errorf("the container within its request is %s", s.State)
		}
	})

	t.Run("a mirror with its own CA gets no credentials", func(t *testing.T) {
		origin, _ := testRegistry(t)
		want := push(t, origin+"/shop/mirrored:1")
		proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: origin})
		mirror := httptest.NewTLSServer(proxy)
		t.Cleanup(mirror.Close)
		empty, asked := testRegistry(t)
		dir := filepath.Join(c.Registries, empty)
		if err := errors.Join(os.Mkdir(dir, 0o755),
			os.WriteFile(filepath.Join(dir, "mirror.pem"), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: mirror.Certificate().Raw}), 0o600),
			os.WriteFile(filepath.Join(dir, "hosts.toml"), fmt.Appendf(nil, "[host.%q]\nca = \"mirror.pem\"\n", mirror.URL), 0o600)); err != nil {
			t.Fatal(err)
		}
		if img, err := r.PullImage(t.Context(), empty+"/shop/mirrored:1", nil, container.PullMissing); err != nil || img.Digest != want || asked.Load() > 0 {
			t.Errorf("%+v, %v; the registry itself got %d requests", img, err, asked.Load())
		}
		push(t, origin+"/private/app:1")
		auth := &container.Auth{Username: "alice", Password: "secret"}
		if _, err := r.PullImage(t.Context(), empty+"/private/app:1", auth, container.PullMissing); err == nil {
			t.Error("the mirror got the credentials of the registry")
		}
		auth.Registry = mirror.Listener.Addr().String()
		if _, err := r.PullImage(t.Context(), empty+"/private/app:1", auth, container.PullMissing); err != nil {
			t.Errorf("with credentials for the mirror: %v", err)
		}
	})

	t.Run("imported images stay while workloads name them", func(t *testing.T) {
		const imported = "docker.io/shop/unused:1"
		host, _ := testRegistry(t)
		pulled := host + "/shop/pulled:1"
		push(t, pulled)
		_, err := r.PullImage(t.Context(), pulled, nil, container.PullMissing)
		if _, importErr := r.ImportImage(t.Context(), bytes.NewReader(otherArchive(t))); errors.Join(err, importErr) != nil {
			t.Fatal(err, importErr)
		}
		collect := func(n needs) []string {
			got, err := r.Collect(t.Context(), CollectPolicy{Wanted: n})
			if err != nil {
				t.Fatal(err)
			}
			return got.Images
		}
		if gone := collect(needs{images: []string{"shop/unused:1", pulled}}); slices.Contains(gone, imported) || !slices.Contains(gone, pulled) {
			t.Errorf("while both are named: %v", gone)
		}
		if gone := collect(needs{err: errors.New("the masters are unreachable")}); len(gone) > 0 {
			t.Errorf("without an answer: %v", gone)
		}
		if gone := collect(needs{}); !slices.Contains(gone, imported) {
			t.Errorf("when nothing names it: %v", gone)
		}
	})
}

func TestALimitDoesNotGoBelowWhatIsUsed(t *testing.T) {
	file := filepath.Join(t.TempDir(), "memory.max")
	if err := os.WriteFile(file, []byte("max\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct{ want, floor, limit int64 }{{100, 300, 300}, {100, 400, 300}, {100, 200, 200}, {100, 50, 100}, {100, 150, 100}, {500, 150, 500}} {
		if got, err := approach(file, step.want<<20, step.floor<<20); err != nil || got != step.limit<<20 {
			t.Errorf("%+v: %dMi, %v", step, got>>20, err)
		}
	}
}
