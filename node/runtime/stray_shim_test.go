package runtime

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/berthdev/berth/node/runtime/container"
)

// A containerd that is killed right after it has started a shim leaves one that it does not know.
func TestRemovePodEndsAShimThatContainerdHasLost(t *testing.T) {
	if testing.Short() {
		t.Skip("starts containerd")
	}
	r := open(t, testConfig(t))
	t.Cleanup(func() { r.Close() })
	other := container.Pod{Namespace: "default", Name: "other", Created: 10}
	for _, p := range []container.Pod{mortalPod, other} {
		bundle := t.TempDir()
		for name, text := range map[string]string{"config.json": fmt.Sprintf(`{"annotations": {%q: %q}}`, groupAnnotation, podHash(p)), "log": ""} {
			if err := os.WriteFile(filepath.Join(bundle, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		start := exec.Command("containerd-shim-runc-v2", "-namespace", r.cfg.Namespace, "-address", r.cfg.address(), "-id", p.Name, "start")
		start.Dir, start.Env = bundle, append(os.Environ(), "TTRPC_ADDRESS="+r.cfg.address()+".ttrpc")
		if out, err := start.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		await(t, "the shim's answer", func() bool { return shimProcess(r.ns(t.Context()), r.shimSocket(p)) != 0 })
	}
	for i, p := range []container.Pod{mortalPod, other} {
		if err := r.RemovePod(t.Context(), p); err != nil {
			t.Fatal(err)
		}
		if left := shims(r.cfg); len(left) != 1-i {
			t.Errorf("shims after the removal of %s: %v", p, left)
		}
		if _, err := os.Stat(r.shimSocket(p)); err == nil {
			t.Errorf("the socket of %s is left", p)
		}
	}
}
