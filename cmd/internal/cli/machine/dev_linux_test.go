package machine

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/berthdev/berth/cmd/internal/dev"
)

// `dev start` starts a master that has lost its certificate, which then issues itself another.
func TestDevHostsThatHaveJoined(t *testing.T) {
	for _, x := range []struct {
		role, file string
		want       bool
	}{
		{dev.RoleMaster, "pki/tls.pem", true},
		{dev.RoleMaster, "raft/raft.db", true},
		{dev.RoleMaster, "pki/ca.crt", false},
		{dev.RoleNode, "pki/tls.pem", true},
		{dev.RoleNode, "raft/raft.db", false},
	} {
		h := &dev.Host{Name: "h", Role: x.role}
		u := devUp{cluster: &dev.Cluster{Dir: t.TempDir()}}
		file := filepath.Join(u.cluster.DataDir(h), x.file)
		if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte("x"), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := u.joined(h); got != x.want {
			t.Errorf("a %s with %s: %v", x.role, x.file, got)
		}
	}
}

// `dev down` must not guess which of two clusters root wants to delete.
func TestTwoDevClustersAreAmbiguous(t *testing.T) {
	system, own := t.TempDir(), t.TempDir()
	for _, dir := range []string{system, own} {
		if err := os.WriteFile(filepath.Join(dir, "dev.json"), []byte("{}"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for name, x := range map[string]struct {
		flags           DevCmd
		own, want       string
		root, ambiguous bool
	}{
		"root":             {own: own, root: true, want: system, ambiguous: true},
		"another user":     {own: own, want: own},
		"only a real one":  {own: t.TempDir(), root: true, want: system},
		"root, --simulate": {flags: DevCmd{Simulate: true}, own: own, root: true, want: own},
		"root, --dir":      {flags: DevCmd{Dir: system}, own: own, root: true, want: system},
	} {
		if got := x.flags.choose(system, x.own, x.root, false); got != x.ambiguous || x.flags.Dir != x.want {
			t.Errorf("%s: got %s, ambiguous: %t", name, x.flags.Dir, got)
		}
	}
}
