package masterd

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/consensus"
	"github.com/berthdev/berth/cluster/durable"
	"github.com/berthdev/berth/cluster/master"
)

func contents(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := map[string]string{}
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		b, err := os.ReadFile(filepath.Join(dir, name))
		files[name] = string(b)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// The power fails before each step that changes the data directory. The next start finds either the old master or the
// recovered one, and all old files.
func TestInterruptedRecovery(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	powerCut := errors.New("power cut")
	for steps := 0; ; steps++ {
		c := &Config{Name: "m1", Data: t.TempDir(), Advertise: "127.0.0.1", Listen: "127.0.0.1:7400", Raft: "127.0.0.1:7401"}
		must(c.Found())
		first, err := master.AwaitingRestore(time.Now())
		must(err)
		must(consensus.Seed(c.raftDir(), c.self(), first))
		old := contents(t, c.Data)
		saved, err := c.ReadOwn()
		must(err)
		recovered, err := saved.Recovered(nil, nil)
		must(err)
		must(c.stage(saved, recovered))
		left := steps
		interrupted := c.commit(func(from, to string) error {
			if left--; left < 0 {
				return powerCut
			}
			return durable.Move(from, to)
		})
		if !errors.Is(interrupted, powerCut) {
			must(interrupted)
		}

		must(c.FinishRecovery())
		if steps == 0 {
			now := contents(t, c.Data)
			maps.DeleteFunc(now, func(name, _ string) bool { return strings.HasPrefix(name, stagingDir) })
			if !maps.Equal(now, old) {
				t.Fatal("a recovery that was not committed has changed files")
			}
			must(c.Recover(saved, recovered)) // the user repeats the command
		}
		var own masterFiles
		must(own.read(c.Data, c.files()))
		now, err := c.ReadOwn()
		must(err)
		if now.State.History() != recovered.History() {
			t.Errorf("after %d steps the master has the history %s, not %s", steps, now.State.History(), recovered.History())
		}
		if kept := contents(t, c.FormerDir(recovered)); !maps.Equal(kept, old) {
			t.Errorf("after %d steps %d files are kept, which differ from the %d old ones", steps, len(kept), len(old))
		}
		if interrupted == nil {
			if steps < 10 {
				t.Errorf("the recovery had only %d steps", steps)
			}
			return
		}
	}
}
