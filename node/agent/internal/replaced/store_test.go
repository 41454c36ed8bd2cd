package replaced

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/internal/logfile"
	"github.com/berthdev/berth/node/runtime/container"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// run describes a pod of a deployment, and writes one line for each attempt. An empty one stands for a deleted attempt.
func run(t *testing.T, s *Store, deployment string, created uint64, lines ...string) container.Pod {
	t.Helper()
	set := object.Ref{Kind: object.KindReplicaSet, Namespace: "shop", Name: fmt.Sprint(deployment, "-", created)}
	p := &object.ReplacedPod{Namespace: "shop", Name: set.Name + "-0", Created: created, Owner: set, Containers: []string{"app"}}
	check(t, s.Describe(p))
	for attempt, line := range lines {
		if line != "" {
			dir := filepath.Join(logfile.PodDir(s.root, keyOf(p)), "app", strconv.Itoa(attempt))
			check(t, os.MkdirAll(dir, 0o700))
			check(t, os.WriteFile(logfile.Path(dir, 1), []byte("2026-01-02T03:04:05Z stdout F "+line+"\n"), 0o600))
		}
	}
	return keyOf(p)
}

// expect compares all that a store has, also after a restart.
func expect(t *testing.T, live *Store, want ...string) {
	t.Helper()
	for _, s := range []*Store{live, Open(live.root, live.limits)} {
		var got []string
		for _, p := range s.List("shop", time.Time{}) {
			if p.Deleted {
				got = append(got, "deleted until "+p.Name)
				continue
			}
			for line, err := range s.Logs("shop", p.ID, container.LogQuery{Container: "app"}) {
				check(t, err)
				if line.Missing {
					got = append(got, "gap")
				}
				got = append(got, strings.TrimSpace(line.Text))
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("the store has %q, want %q", got, want)
		}
	}
}

func enoughSpace() bool { return false }

func TestLogsOutliveTheirPods(t *testing.T) {
	s := Open(t.TempDir(), DefaultLimits)
	check(t, s.Keep(run(t, s, "web", 1, "", "second attempt", "third attempt")))
	check(t, s.Keep(run(t, s, "silent", 2)))
	again := run(t, s, "web", 1, "the same pod again")
	if got := s.Described(); !slices.Equal(got, []container.Pod{again}) {
		t.Errorf("%v are described, want %v", got, again)
	}
	check(t, s.Keep(again))
	check(t, s.Keep(again))
	expect(t, s, "gap", "second attempt", "third attempt", "the same pod again")
	check(t, s.Purge())
	expect(t, s)
}

func TestOnlyListedLogsCanBeRead(t *testing.T) {
	s := Open(t.TempDir(), DefaultLimits)
	check(t, s.Keep(run(t, s, "web", 1, "kept")))
	run(t, s, "web", 2, "current")
	id := s.List("shop", time.Time{})[0].ID
	for _, c := range [][3]string{{"pay", id, "app"}, {"shop", "../shop_web-2-0_2", "app"}, {"shop", id, "../../shop_web-2-0_2/app"}} {
		refused := false
		for _, err := range s.Logs(c[0], c[1], container.LogQuery{Container: c[2]}) {
			refused = err != nil
		}
		if !refused {
			t.Errorf("%q is not refused", c)
		}
	}
}

func TestRolloutsStayWithinTheLimit(t *testing.T) {
	s := Open(t.TempDir(), Limits{Size: 1 << 20, Age: time.Hour})
	check(t, s.Keep(run(t, s, "failed", 1, "traceback")))
	for i := range uint64(200) {
		check(t, s.Keep(run(t, s, "web", i, fmt.Sprint("release ", i, strings.Repeat(" ", 300<<10)))))
		var used int64
		check(t, filepath.Walk(s.root, func(_ string, info fs.FileInfo, err error) error {
			check(t, err)
			used += info.Size()
			return nil
		}))
		if used > s.limits.Size {
			t.Fatalf("%d bytes are used after %d rollouts", used, i)
		}
	}
	check(t, s.Trim(enoughSpace))
	expect(t, s, "traceback", "deleted until web-197-0", "release 198", "release 199")

	check(t, s.Trim(func() bool { return true }))
	check(t, s.Trim(enoughSpace))
	expect(t, s, "deleted until failed-1-0", "deleted until web-199-0")
}

func TestLogsExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := Open(t.TempDir(), DefaultLimits)
		for i, line := range []string{"eight days old", "four days old"} {
			check(t, s.Keep(run(t, s, "web", uint64(i), line)))
			<-time.After(4 * 24 * time.Hour)
		}
		check(t, s.Trim(enoughSpace))
		expect(t, s, "four days old")
	})
}

func TestLogWithoutAnOwnerIsDiscarded(t *testing.T) {
	s := Open(t.TempDir(), DefaultLimits)
	check(t, s.Keep(run(t, s, "web", 1, "damaged")))
	check(t, s.Keep(run(t, s, "web", 2, "intact")))
	dir := s.dir(s.List("shop", time.Time{})[0].ID)
	check(t, os.Truncate(filepath.Join(dir, descriptionFile), 0))
	expect(t, Open(s.root, s.limits), "intact")
	if _, err := os.Stat(dir); err == nil {
		t.Error("the log still takes space")
	}
}
