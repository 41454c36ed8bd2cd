package storage

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

func TestChangeGroup(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("changing groups needs root")
	}
	dir := t.TempDir()
	shell := func(script string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), "sh", "-ec", script)
		cmd.Dir = dir
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		return string(out)
	}
	expect := func(always bool, want string) {
		t.Helper()
		if err := new(Storage).ChangeGroup(t.Context(), filepath.Join(dir, "v"), 2000, always); err != nil {
			t.Fatal(err)
		}
		if got := shell("stat -c %a:%g v v/db v/db/rows* v/pipe outside | xargs"); got != want+"\n" {
			t.Errorf("always = %v: got %s, want %s", always, got, want)
		}
	}
	shell(`umask 077; mkdir -p v/db; touch outside "$(printf 'v/db/rows\377')"; mkfifo v/pipe; ln -s ../outside v/link; ln -s .. v/up`)
	const changed = "2770:2000 2770:2000 660:2000 660:2000 600:0"
	expect(false, changed)
	shell("chmod 00700 v/db")
	expect(false, "2770:2000 700:2000 660:2000 660:2000 600:0")
	expect(true, changed)
}
