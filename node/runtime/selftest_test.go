package runtime

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/berthdev/berth/node/runtime/container"
)

// containerd 1.7 can keep the bundle of a task whose deletion has timed out on an overloaded node.
func TestLeftBundleDoesNotFailTheSelfTest(t *testing.T) {
	r := open(t, testConfig(t))
	t.Cleanup(func() { r.Close() })
	for attempt := range 2 {
		id := r.containerID(container.Spec{Pod: selfTestPod, Name: selfTestName, Attempt: attempt})
		if err := os.MkdirAll(filepath.Join(r.words.bundles, id), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := r.SelfTest(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
}
