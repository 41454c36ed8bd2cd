package monitoring

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/e2e"
)

// A master saves snapshots by default. One of them and the master's keys are enough to get the
// stacks back, with their secrets, after the Raft log is lost. A damaged copy is refused.
func TestScheduledSnapshotIsRestored(t *testing.T) {
	t.Parallel()
	old, config := newMasterProcess(t), t.TempDir()
	write(t, filepath.Join(config, "main.hcl"), `
berth { stack = "shop" }
config_map "web" { data = { greeting = "hello" } }
secret "db" { data = { password = "swordfish" } }
`)
	snapshot := func() string {
		files := must(filepath.Glob(filepath.Join(old.data, "snapshots", "*.snap")))
		if len(files) != 1 {
			t.Fatalf("the master has the snapshots %q, want one", files)
		}
		return files[0]
	}
	old.start()
	old.succeeds("-C", config, "apply", "--auto-approve")
	old.stop()
	check(t, os.Rename(snapshot(), filepath.Join(old.data, "snapshots", "scheduled-20200101T000000Z.snap"))) // the next one is due
	old.start("--snapshot-keep=1")
	old.stop()
	content := read(t, snapshot())
	if strings.Contains(content, "swordfish") {
		t.Error("the snapshot has a secret in plain text")
	}

	m := newMasterProcess(t)
	for _, file := range []string{"keys/keyring.json", "pki/ca.crt", "pki/ca.key"} {
		check(t, os.MkdirAll(filepath.Dir(filepath.Join(m.data, file)), 0o700))
		write(t, filepath.Join(m.data, file), read(t, filepath.Join(old.data, file)))
	}
	m.start()
	damaged, flipped := filepath.Join(t.TempDir(), "copy.snap"), []byte(content)
	flipped[len(flipped)-100] ^= 1
	write(t, damaged, string(flipped))
	if r := m.berth("snapshot", "restore", "--auto-approve", damaged); r.Code == 0 || !strings.Contains(r.Stderr, "damaged") {
		t.Errorf("restoring a damaged snapshot: exit code %d\n%s", r.Code, r.Output())
	}
	if r := m.berth("-C", config, "plan", "--detailed-exitcode"); r.Code != 2 {
		t.Fatalf("the plan before the restore: exit code %d\n%s", r.Code, r.Output())
	}
	m.succeeds("snapshot", "restore", "--auto-approve", snapshot())
	m.succeeds("-C", config, "plan", "--detailed-exitcode")
}

func TestSnapshotFlags(t *testing.T) {
	for flag, want := range map[string]string{"--snapshot-keep=0": "must be at least 1", "--snapshot-interval=5s": "must be at least 1m"} {
		if r := e2e.Run(t.Context(), nil, "master", "run", "--data="+t.TempDir(), flag); r.Code != cli.ExitUsage || !strings.Contains(r.Stderr, want) {
			t.Errorf("%s: exit code %d\n%s", flag, r.Code, r.Output())
		}
	}
}
