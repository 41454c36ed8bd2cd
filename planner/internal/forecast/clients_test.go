package forecast

import (
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// A forecast follows an election beyond the end of its revision. A negative gap would make the plan unreadable.
func TestGapThatBeginsAfterTheEndOfARevision(t *testing.T) {
	key := entryKey{ref: object.Ref{Kind: object.KindService, Namespace: object.DefaultNamespace, Name: "db"}}
	log := &clientLog{entries: map[entryKey]*entry{key: {worked: true}}}
	log.note(key, down, 4*time.Second)
	log.note(key, down, time.Second)
	log.note(key, up, 6*time.Second)
	if gap := log.entries[key].gap; gap.For.D() != 2*time.Second {
		t.Errorf("the gap lasts %s, want 2s", gap.For)
	}
	log.note(key, down, 8*time.Second)
	log.note(key, down, time.Second)
	if gap := log.entries[key].gap; gap.For.D() != 2*time.Second {
		t.Errorf("an earlier time has changed the gap to %s", gap.For)
	}
}
