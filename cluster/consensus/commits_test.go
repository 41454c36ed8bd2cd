package consensus

import (
	"fmt"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// Followers apply an entry without waiting for the next one, or for the library's CommitTimeout.
func TestFollowersLearnOfACommitAtOnce(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		c := newCluster(t, 3, inMemory, patient)
		for i := range 5 {
			index, err := c.leader().Propose(t.Context(), create(configMap(fmt.Sprint("c", i), "x")))
			if err != nil {
				t.Fatal(err)
			}
			committed := time.Now()
			for id, n := range c.nodes {
				if err := n.WaitApplied(t.Context(), index); err != nil || time.Since(committed) > 10*noticeDelay {
					t.Fatalf("%s has entry %d after %s of virtual time: %v", id, index, time.Since(committed), err)
				}
			}
		}
	})
}

// A notice never says that more is committed than the follower has accepted, and ends with its term.
func TestNoticesStayWithinWhatWasAccepted(t *testing.T) {
	c := commitNotices{followers: map[raft.ServerID]*followerLog{}}
	accept := func() {
		c.accepted("m2", "", &raft.AppendEntriesRequest{Term: 2, PrevLogEntry: 4, PrevLogTerm: 1, LeaderCommitIndex: 4, Entries: []*raft.Log{{Index: 5, Term: 2}}})
	}
	accept()
	if notices, more := c.due(2, 4); len(notices) > 0 || !more {
		t.Errorf("before the commit: %v, %t", notices, more)
	}
	notices, more := c.due(2, 9)
	if q := notices["m2"].notice; q.LeaderCommitIndex != 5 || q.PrevLogEntry != 5 || q.PrevLogTerm != 2 || more {
		t.Errorf("after the commit: %+v, %t", q, more)
	}
	accept()
	if notices, more := c.due(3, 9); len(notices) > 0 || more {
		t.Errorf("in a later term: %v, %t", notices, more)
	}
}
