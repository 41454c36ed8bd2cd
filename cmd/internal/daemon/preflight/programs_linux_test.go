package preflight

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestProgramsOfFeaturesOnlyWarn(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	for node, want := range map[bool]string{false: "restic", true: "restic rsync catatonit"} {
		var missing []string
		for _, x := range Run(t.Context(), Needs{Containers: node, Dir: t.TempDir()}).With(Warning) {
			if program, _, ok := strings.Cut(x.Detail, " is not installed"); ok && strings.HasSuffix(x.Fix, " install "+program) {
				missing = append(missing, program)
			}
		}
		if got := strings.Join(missing, " "); got != want {
			t.Errorf("node = %v: warned of %q, want %q", node, got, want)
		}
	}
}

// A node cannot start containers without the shim, or without the runtime that its flags name.
func TestProgramsThatTheNodeRuns(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"containerd", "runc", "iptables", "ip", "mkfs.ext4"} {
		if err := os.Symlink("/bin/true", filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", dir)
	moved := filepath.Join(dir, "sbin", "runc")
	problems := checkPrograms(t.Context(), moved, false).With(Problem)
	if len(problems) != 2 || !strings.Contains(problems[0].Detail, moved) || !strings.Contains(problems[1].Detail, shim) {
		t.Errorf("the problems are %v", problems)
	}
}
