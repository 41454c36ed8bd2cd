package repository

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/berthdev/berth/cmd/internal/e2e"
)

// runWithPrograms runs a script of the repository with a PATH that has only a few basic tools and the given shell scripts.
func runWithPrograms(t *testing.T, programs map[string]string, script string, args ...string) (string, error) {
	t.Helper()
	bin := t.TempDir()
	for _, name := range []string{"bash", "dirname", "grep", "mktemp", "rm"} {
		path, err := exec.LookPath(name)
		if err != nil {
			t.Skip(name + " is not installed")
		}
		if err := os.Symlink(path, filepath.Join(bin, name)); err != nil {
			t.Fatal(err)
		}
	}
	for name, text := range programs {
		if err := os.WriteFile(filepath.Join(bin, name), []byte("#!/bin/sh\n"+text), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	script = filepath.Join(e2e.Root, script)
	e2e.DependOn(t, filepath.Dir(script))
	cmd := exec.Command(script, args...)
	cmd.Env = []string{"PATH=" + bin}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func TestDemoFitsTheMachine(t *testing.T) {
	const containers, simulated = "$ berth dev up --masters", "$ berth dev up --simulate"
	for _, c := range []struct{ doctor, lacks, starts, reason string }{
		{"echo ok", "", containers, ""},
		{"echo ok", "apt-get", simulated, "apt-get"},
		{"echo ok", "curl", simulated, "curl"},
		{"echo not found: runc; exit 1", "", simulated, "not found: runc"},
		{"echo warning: br_netfilter", "", simulated, "br_netfilter"},
	} {
		programs := map[string]string{"apt-get": "", "dpkg-deb": "", "curl": "", "berth": "[ $1 = doctor ] || exit 1; " + c.doctor}
		delete(programs, c.lacks)
		out, _ := runWithPrograms(t, programs, "examples/shop/start.sh", "berth") // This berth ends the demo at its first step.
		if !strings.Contains(out, c.starts) || !strings.Contains(out, c.reason) {
			t.Errorf("%+v:\n%s", c, out)
		}
	}
}

func TestInstallNamesWhatIsMissing(t *testing.T) {
	const aptGet = `echo "$@" >&2`
	for _, c := range []struct {
		programs map[string]string
		want     string
		fails    bool
	}{
		{map[string]string{"ip": "", "runc": ""}, "", false},
		{map[string]string{"id": "echo 0"}, "Use its package manager to install: ip runc\n", true},
		{map[string]string{"id": "echo 1000", "apt-get": aptGet}, "sudo apt-get install iproute2 runc\n", true},
		{map[string]string{"id": "echo 0", "apt-get": aptGet, "runc": ""}, "install -y --no-install-recommends iproute2\n", false},
	} {
		out, err := runWithPrograms(t, c.programs, ".ci/install", "/bin/sh:dash", "ip:iproute2", "runc")
		if !strings.HasSuffix(out, c.want) || (err != nil) != c.fails {
			t.Errorf("%+v: %v\n%s", c, err, out)
		}
	}
}
