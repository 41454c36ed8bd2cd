package runtime

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	bootapi "github.com/containerd/containerd/api/runtime/bootstrap/v1"
	"github.com/containerd/containerd/v2/pkg/protobuf/proto"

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
		start.Dir = bundle
		start.Env = append(os.Environ(), "GRPC_ADDRESS="+r.cfg.address(), "TTRPC_ADDRESS="+r.cfg.address()+".ttrpc")
		start.Stdin = shimParameters(t, r, p.Name)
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

// shimParameters returns what containerd writes to the input of a new shim. Before release 2.3, shims read the same values
// from their arguments and their environment.
func shimParameters(t *testing.T, r *Runtime, id string) io.Reader {
	t.Helper()
	if line, _ := parseRelease(r.Attributes()["containerd"]); line.before(release{2, 3}) {
		return nil
	}
	encoded, err := proto.Marshal(&bootapi.BootstrapParams{
		InstanceID: id, Namespace: r.cfg.Namespace,
		ContainerdGrpcAddress: r.cfg.address(), ContainerdTtrpcAddress: r.cfg.address() + ".ttrpc",
	})
	if err != nil {
		t.Fatal(err)
	}
	return bytes.NewReader(encoded)
}
