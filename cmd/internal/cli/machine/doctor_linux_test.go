package machine

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/berthdev/berth/cmd/internal/cli"
)

func TestDoctorChecksTheProgramsOfARunningNode(t *testing.T) {
	dir := t.TempDir()
	if err := os.Symlink("/bin/echo", filepath.Join(dir, "systemctl")); err != nil { // all services are active
		t.Fatal(err)
	}
	t.Setenv("PATH", dir)
	var out strings.Builder
	doctor := DoctorCmd{For: []string{"master", "node"}, Dir: dir}
	if err := doctor.Run(&cli.Session{Ctx: t.Context(), Stdout: &out}); err == nil {
		t.Error("a node without containerd passes")
	}
	for _, want := range []string{"containerd", "rsync is not installed", "the master is running", "free ports and address ranges were skipped"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the output lacks %q:\n%s", want, &out)
		}
	}
}
