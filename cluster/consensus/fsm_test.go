package consensus

import (
	"bytes"
	"io"
	"log/slog"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

var discard = slog.New(slog.DiscardHandler)

func throughSnapshot(t *testing.T, f *fsm) *fsm {
	t.Helper()
	s, err := f.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	var b bytes.Buffer
	if err := s.(*ownImage).image.write(&b); err != nil {
		t.Fatal(err)
	}
	g := newFSM(10, f.fail)
	if err := g.Restore(io.NopCloser(&b)); err != nil {
		t.Fatal(err)
	}
	return g
}

// A master that cannot read an entry must stop, not go on without it.
func TestUnreadableEntryStopsTheMaster(t *testing.T) {
	good, _ := encodeChangeset(&object.Changeset{Author: "x", Changes: create(configMap("a", "1")).Changes})
	flipped := batchEntry([][]byte{good})
	flipped[20] ^= 1
	newer := batchEntry([][]byte{good})
	newer[0] = 9
	for name, data := range map[string][]byte{"damaged": flipped, "newer": newer, "empty": nil, "strange": seal(newEntry('?', 0)), "nonsense": batchEntry([][]byte{{1, 2, 3}})} {
		t.Run(name, func(t *testing.T) {
			var failed error
			f := newFSM(10, func(err error) { failed = err })
			f.Apply(&raft.Log{Index: 7, Data: data})
			if failed == nil {
				t.Fatal("it went on")
			}
			f.Apply(&raft.Log{Index: 8, Data: batchEntry([][]byte{good})})
			if f.store.Load().Snapshot().Count(object.KindConfigMap) != 0 {
				t.Fatal("it applied a later entry")
			}
			if _, err := f.Snapshot(); err == nil {
				t.Fatal("it made a snapshot of a state that is not the others'")
			}
		})
	}
}

// What is left out of an entry is what Apply does not read.
func TestSlimEntriesMeanTheSame(t *testing.T) {
	pod := &object.Pod{Meta: object.Meta{Kind: object.KindPod, Namespace: "d", Name: "p", Labels: map[string]string{"a": "b"}, Version: 3, ChangedBy: "me", CreatedAt: time.Unix(1, 0)},
		Spec: object.PodSpec{Template: "t", Node: "n1"}, Status: object.PodStatus{Phase: object.PodRunning, Address: "10.0.0.1"}}
	for _, c := range []struct {
		op   object.Op
		part object.Part
	}{{object.OpCreate, ""}, {object.OpUpdate, object.PartSpec}, {object.OpUpdate, ""}, {object.OpUpdate, object.PartStatus}} {
		s := slimObject(pod, c.op, c.part).(*object.Pod)
		status := c.op == object.OpCreate || c.part == object.PartStatus
		spec := c.part != object.PartStatus
		if (s.Spec.Node == "n1") != spec || (s.Labels != nil) != spec || (s.Status.Address != "") != status || s.Version != 0 || s.Ref() != pod.Ref() {
			t.Errorf("%s %s: %+v", c.op, c.part, s)
		}
	}
	if pod.Version != 3 || pod.Spec.Node == "" {
		t.Error("the proposer's object was changed")
	}
}

// The events that are kept are bounded by bytes as well as by their number.
func TestEventsOfLargeEntriesAreNotKeptForLong(t *testing.T) {
	l := newEventLog(1000)
	for i := range uint64(10) {
		l.append(i+1, []state.Event{{Index: i + 1}}, historyBytes/4, 0)
	}
	if l.events != 4 || l.bytes != historyBytes {
		t.Errorf("%d events of %d bytes are kept", l.events, l.bytes)
	}
	if _, err := l.watch(5); !object.IsCode(err, object.CodeGone) {
		t.Errorf("a watch that needs older ones: %v", err)
	}
	if _, err := l.watch(6); err != nil {
		t.Error(err)
	}
}

// A small state keeps few old events, and a large one more. Recent ones are always kept.
func TestOldEventsAreKeptInProportionToTheState(t *testing.T) {
	for objects, want := range map[int]int{10: historyFloor, 2 * historyFloor / historyPerObject: 2 * historyFloor} {
		l := newEventLog(100_000)
		for i := range uint64(3 * historyFloor) {
			l.append(i+1, []state.Event{{Index: i + 1}}, 1, objects)
		}
		if l.events != 3*historyFloor {
			t.Errorf("with %d objects, only %d recent events are kept", objects, l.events)
		}
		for _, c := range l.cells {
			c.added = c.added.Add(-2 * historyTime)
		}
		if l.append(3*historyFloor+1, []state.Event{{}}, 1, objects); l.events != want {
			t.Errorf("with %d objects, %d old events are kept, want %d", objects, l.events, want)
		}
	}
}

// A restored snapshot that is larger than a buffer keeps its format.
func TestRestoreKeepsTheFormat(t *testing.T) {
	f := newFSM(10, func(err error) { t.Error(err) })
	large := make([]byte, 3<<20)
	for i := range large {
		large[i] = 'a' + byte(i%26)
	}
	if _, err := f.store.Load().Apply(1, create(configMap("large", string(large)))); err != nil {
		t.Fatal(err)
	}
	if g := throughSnapshot(t, f); g.format.Load() != f.format.Load() {
		t.Errorf("the format is %d and was %d", g.format.Load(), f.format.Load())
	}
}
