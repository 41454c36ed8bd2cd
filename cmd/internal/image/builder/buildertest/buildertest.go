// Package buildertest configures Buildah for tests and benchmarks. It writes the settings of a private store, and returns
// them as environment variables. It knows neither clusters nor configurations.
package buildertest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/berthdev/berth/cluster/clustertest/machine"
)

// Buildah returns the environment variables with which Berth builds with Buildah, in a private store that has the
// images of some archives. It skips the test if Buildah cannot run.
func Buildah(t testing.TB, baseArchives ...string) []string {
	t.Helper()
	if testing.Short() {
		t.Skip("builds images")
	}
	if _, err := exec.LookPath("buildah"); err != nil {
		t.Skip("needs buildah")
	}
	if !machine.Privileged() {
		t.Skip("needs root")
	}
	env, err := Configure(t.TempDir(), "vfs") // It works on every file system, and leaves no mounts.
	if err != nil {
		t.Fatal(err)
	}
	for _, archive := range baseArchives {
		cmd := exec.CommandContext(t.Context(), "sh", "-c", `buildah pull "docker-archive:$0" || buildah pull "oci-archive:$0"`, archive)
		cmd.Env = append(os.Environ(), env...)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("cannot load %s: %v\n%s", archive, err, out)
		}
	}
	return env
}

// Configure sets up a store with a storage driver in a directory, and returns the environment variables that select it.
// Docker Hub is blocked, so base images should be scratch or have names that begin with localhost/.
func Configure(dir, driver string) ([]string, error) {
	env := []string{"BERTH_BUILDER=buildah", "BUILDAH_ISOLATION=chroot"}
	for variable, text := range map[string]string{
		"CONTAINERS_STORAGE_CONF":    fmt.Sprintf("[storage]\ndriver = %q\ngraphroot = %q\nrunroot = %q\n", driver, dir+"/root", dir+"/run"),
		"CONTAINERS_REGISTRIES_CONF": "[[registry]]\nlocation = \"docker.io\"\nblocked = true\n",
		// Root in a container may not raise its limits to Buildah's defaults.
		"CONTAINERS_CONF": "[containers]\ndefault_ulimits = [\"nofile=1024:1024\", \"nproc=4096:4096\"]\n",
	} {
		path := filepath.Join(dir, variable)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			return nil, err
		}
		env = append(env, variable+"="+path)
	}
	return env, nil
}
