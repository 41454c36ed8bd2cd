package runtime

import (
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"

	taskapi "github.com/containerd/containerd/api/runtime/task/v3"

	"github.com/berthdev/berth/node/runtime/runtimetest"
)

// After an upgrade to containerd 2, a bundle can name a newer protocol than its shim has. Exit codes depend on that shim.
func TestShimIsOlderThanItsBundle(t *testing.T) {
	t.Parallel()
	r := open(t, testConfig(t))
	t.Cleanup(func() { r.Close() })
	p := runtimetest.NewWorld(t, r).For(t)
	s := p.Start(p.Spec("web", "wait"))
	bundle := t.TempDir()
	endpoint := fmt.Appendf(nil, `{"version": 3, "protocol": "ttrpc", "address": %q}`, "unix://"+r.shimSocket(p.Pod))
	if err := os.WriteFile(filepath.Join(bundle, "bootstrap.json"), endpoint, 0o600); err != nil {
		t.Fatal(err)
	}
	shim, err := dialShim(bundle)
	if err != nil {
		t.Fatal(err)
	}
	defer shim.Close()
	var state taskapi.StateResponse
	if err := shim.call(r.ns(t.Context()), "State", &taskapi.StateRequest{ID: s.ID}, &state); err != nil || int(state.Pid) != s.PID {
		t.Errorf("the shim reports process %d instead of %d: %v", state.Pid, s.PID, err)
	}
}

func TestOneExitIsRecordedConcurrently(t *testing.T) {
	store := records{dir: t.TempDir()}
	var reporters sync.WaitGroup
	for range 2 {
		reporters.Go(func() {
			for range 100 {
				if err := store.save("web", record{Exited: true}); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	reporters.Wait()
}
