package consensus

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

func TestAnnouncerSendsOnlyCommitsThatTheFollowerLacks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const lost = 14 // the leader is replaced before this entry is committed
		sent := make(chan uint64, 10)
		a := startAnnouncer(func(_ context.Context, _, index uint64) bool { return index != lost }, func(q *raft.AppendEntriesRequest) {
			if q.Term != 3 || q.PrevLogTerm != 2 || q.PrevLogEntry != q.LeaderCommitIndex || len(q.Entries) > 0 {
				t.Errorf("the announcement is %+v", q)
			}
			sent <- q.LeaderCommitIndex
		})
		defer a.stop()
		write := func(index uint64, pause time.Duration) {
			q := &raft.AppendEntriesRequest{Term: 3, PrevLogEntry: index - 1, LeaderCommitIndex: index - 1, Entries: []*raft.Log{{Index: index, Term: 2}}}
			a.sent(q)
			a.stored(q)
			time.Sleep(pause)
		}
		write(10, time.Second)
		write(11, announceAfter/4)
		write(12, announceAfter/4)
		write(13, time.Second)
		write(lost, time.Second)
		var got []uint64
		for len(sent) > 0 {
			got = append(got, <-sent)
		}
		if want := []uint64{10, 13}; !slices.Equal(got, want) {
			t.Errorf("announced %v, want %v", got, want)
		}
	})
}
