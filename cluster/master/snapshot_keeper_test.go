package master

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/berthdev/berth/cluster/consensus"
	"github.com/berthdev/berth/cluster/object"
)

// keepers are three members of format 1 with their snapshot keepers, in virtual time. Nothing raises
// their format but the test.
type keepers struct {
	t     *testing.T
	nodes []*consensus.Node
	all   []*snapshotKeeper
}

func startKeepers(t *testing.T) *keepers {
	k, network := &keepers{t: t}, consensus.NewNetwork()
	members := []object.Master{{Name: "m1", Raft: "m1:1"}, {Name: "m2", Raft: "m2:1"}, {Name: "m3", Raft: "m3:1"}}
	for _, m := range members {
		keeper := newSnapshotKeeper(&Config{Log: slog.New(slog.DiscardHandler), Now: time.Now, Snapshots: Snapshots{Dir: filepath.Join(t.TempDir(), "snapshots"), Interval: time.Minute, Keep: 2}})
		n, err := consensus.Open(consensus.Config{ID: m.Name, RaftAddress: m.Raft, Network: network, Storage: consensus.Memory(), Bootstrap: members, BeforeRaise: keeper.beforeRaise})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			// Raft never answers a call that is pending when it stops, such as the barrier of a master that has just
			// been handed the leadership. Let that end first, in virtual time.
			time.Sleep(5 * time.Second)
			synctest.Wait()
			_ = n.Close()
		})
		k.nodes, k.all = append(k.nodes, n), append(k.all, keeper)
	}
	time.Sleep(5 * time.Second)
	return k
}

// run runs the schedules until stop is called.
func (k *keepers) run() (stop func()) {
	ctx, cancel := context.WithCancel(k.t.Context())
	for i, keeper := range k.all {
		go keeper.run(ctx, k.nodes[i])
	}
	return func() { cancel(); synctest.Wait() }
}

func (k *keepers) leader() int {
	for i, n := range k.nodes {
		if n.Leading() {
			return i
		}
	}
	k.t.Fatal("there is no leader")
	return 0
}

func (k *keepers) create(name string) {
	cs := object.Changeset{Author: "test"}
	cs.Create(configMap(name, "1"))
	if _, err := k.nodes[k.leader()].Propose(k.t.Context(), cs); err != nil {
		k.t.Fatal(err)
	}
}

// raise raises the format in the way that the leader does.
func (k *keepers) raise() error {
	i := k.leader()
	masters, err := k.nodes[i].Masters()
	if err == nil {
		err = k.all[i].readyToRaise(k.nodes[i], masters)
	}
	if err != nil {
		return err
	}
	return k.nodes[i].Raise(object.Format)
}

func (k *keepers) files(i int, pattern string) []string {
	files, _ := filepath.Glob(filepath.Join(k.all[i].config.Dir, pattern))
	return files
}

func TestEveryMasterSavesTheFormerFormat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := startKeepers(t)
		defer k.run()()
		time.Sleep(10 * time.Second)
		k.create("before")
		if err := k.raise(); err != nil {
			t.Fatal(err)
		}
		k.create("after")
		time.Sleep(4 * time.Minute)
		for i := range k.all {
			files := k.files(i, fmt.Sprintf("before-format-%d-*", object.Format))
			if scheduled := k.files(i, "scheduled-*"); len(files) != 1 || len(scheduled) != 2 {
				t.Fatalf("master %d has %q and %q, want one of the upgrade and two scheduled ones", i, files, scheduled)
			}
			content, err := os.ReadFile(files[0])
			if err != nil {
				t.Fatal(err)
			}
			if image := strings.SplitN(string(content), "\n", 3)[2]; image[0] != 1 {
				t.Errorf("the snapshot of master %d has format %d, want 1", i, image[0])
			}
			_, v, err := consensus.ReadBackup(strings.NewReader(string(content)), t.TempDir())
			if err != nil || value(v, "before") != "1" || value(v, "after") != "" {
				t.Errorf("the snapshot of master %d is not the last state of the former format: %v", i, err)
			}
		}
	})
}

func TestFailingSnapshotsPostponeTheFormat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := startKeepers(t)
		k.create("before")
		follower := (k.leader() + 1) % 3
		blocked := k.all[follower].config.Dir
		if err := os.WriteFile(blocked, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		defer k.run()()
		time.Sleep(10 * time.Second)
		if err := k.raise(); err == nil {
			t.Fatal("the format was raised although a master cannot save snapshots")
		}
		want := fmt.Sprintf("master m%d cannot save the snapshot", follower+1)
		if err := k.nodes[k.leader()].Knows(object.Ref{Kind: object.KindBackup}, &object.Backup{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("a new kind is refused with %v, want %q", err, want)
		}
		if err := os.Remove(blocked); err != nil {
			t.Fatal(err)
		}
		time.Sleep(snapshotRetry + 10*time.Second)
		if err := k.raise(); err != nil {
			t.Errorf("after the repair: %v", err)
		}
	})
}

func TestRestartsKeepTheSchedule(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := startKeepers(t)
		for range 5 {
			stop := k.run()
			time.Sleep(10 * time.Second)
			stop()
		}
		if files := k.files(0, "*.snap"); len(files) != 1 {
			t.Errorf("five starts within the interval have saved %q", files)
		}
	})
}
