package monitoring

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/berthdev/berth/cmd/internal/e2e"
)

func TestMain(m *testing.M) { e2e.Main(m) }

// example is the directory with the rules and the dashboard.
const example = e2e.Root + "/examples/prometheus"

// program returns the path of prometheus or promtool, or skips the test.
func program(t *testing.T, name string) string {
	t.Helper()
	for _, candidate := range []string{name, filepath.Join(e2e.Root, "bin", "tools", "bin", name)} {
		if path, err := exec.LookPath(candidate); err == nil {
			return must(filepath.Abs(path))
		}
	}
	t.Skip("needs prometheus and promtool 2.42 or later, in PATH or in bin/tools/bin")
	return ""
}

// must returns the value of a call that fails only if the test's own setup is wrong.
func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func read(t *testing.T, path string) string {
	t.Helper()
	b, err := os.ReadFile(path)
	check(t, err)
	return string(b)
}

func write(t *testing.T, path, text string) {
	t.Helper()
	check(t, os.WriteFile(path, []byte(text), 0o600))
}
