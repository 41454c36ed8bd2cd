package snapshotdir

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/consensus"
	"github.com/berthdev/berth/cluster/object"
)

// fixture is a directory on a disk whose free space the test sets, and the content of a snapshot.
type fixture struct {
	*Dir
	t        *testing.T
	snapshot []byte
	room     int // on the disk, in snapshots, besides the reserve
}

func newFixture(t *testing.T, keep int) *fixture {
	n, err := consensus.Open(consensus.Config{ID: "m1", RaftAddress: "m1:1", Network: consensus.NewNetwork(), Storage: consensus.Memory()})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	var content bytes.Buffer
	if _, err := n.Save(&content, "test"); err != nil {
		t.Fatal(err)
	}
	f := &fixture{Dir: New(filepath.Join(t.TempDir(), "snapshots"), keep), t: t, snapshot: content.Bytes(), room: 100}
	f.disk = func(string) (object.DiskUsage, error) {
		return object.DiskUsage{Capacity: 1 << 40, Free: Reserve + object.Bytes((f.room-len(f.Scheduled(hour(0))))*len(f.snapshot))}, nil
	}
	return f
}

func hour(h int) time.Time { return time.Date(2026, 1, 1, h, 0, 0, 0, time.UTC) }

func (f *fixture) intact(w io.Writer) error {
	_, err := w.Write(f.snapshot)
	return err
}

func (f *fixture) saveAt(hours ...int) {
	f.t.Helper()
	for _, h := range hours {
		if _, err := f.SaveScheduled(hour(h), f.intact); err != nil {
			f.t.Fatal(err)
		}
	}
}

// has checks that the directory has the scheduled snapshots of some hours, and a number of other files.
func (f *fixture) has(others int, hours ...int) {
	f.t.Helper()
	var got []int
	for _, file := range slices.Backward(f.Scheduled(hour(23))) {
		got = append(got, file.Time.Hour())
	}
	if entries, _ := os.ReadDir(f.path); !slices.Equal(got, hours) || len(entries) != len(hours)+others {
		f.t.Errorf("the directory has %v, want the hours %v and %d other files", entries, hours, others)
	}
}

func TestRetention(t *testing.T) {
	f := newFixture(t, 2)
	upgrade, err := f.SaveBeforeFormat(3, 7, hour(0), f.intact)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(os.WriteFile(filepath.Join(f.path, "mine.snap"), nil, 0o600), os.MkdirAll(filepath.Join(f.path, scratchName, "left-by-a-crash"), 0o700)); err != nil {
		t.Fatal(err)
	}
	f.saveAt(1, 2, 3)
	f.has(2, 2, 3)
	if again, err := f.SaveBeforeFormat(3, 7, hour(4), f.intact); again != "" || err != nil {
		t.Errorf("reading the log again saves %s again: %v", upgrade, err)
	}
}

func TestClockIsSetBack(t *testing.T) {
	f := newFixture(t, 2)
	f.saveAt(20, 21, 5)
	f.has(0, 5, 21)
}

func TestFailuresDeleteNothing(t *testing.T) {
	f := newFixture(t, 1)
	f.saveAt(1)
	for want, save := range map[string]func(io.Writer) error{
		"cannot be read back": func(w io.Writer) error { _, err := w.Write(f.snapshot[:len(f.snapshot)-1]); return err },
		"no space":            func(io.Writer) error { return errors.New("no space") },
	} {
		if _, err := f.SaveScheduled(hour(2), save); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
		f.has(0, 1)
	}
}

func TestFullDisk(t *testing.T) {
	f := newFixture(t, 10)
	f.room = 4 // a save needs two, because its check makes a copy
	f.saveAt(1, 2, 3, 4, 5)
	f.has(0, 3, 4, 5)

	refused := func() {
		t.Helper()
		if _, err := f.SaveScheduled(hour(6), f.intact); err == nil || !strings.Contains(err.Error(), "reserve of 256Mi") {
			t.Errorf("got %v, want an error about the reserve", err)
		}
		f.has(0, 3, 4, 5)
	}
	f.room = 2 // enough only without the last snapshot
	refused()

	f.room = 3 // enough with only the newest one, which is damaged
	if err := os.Truncate(f.Scheduled(hour(6))[0].Path, int64(len(f.snapshot)-1)); err != nil {
		t.Fatal(err)
	}
	refused()
}
