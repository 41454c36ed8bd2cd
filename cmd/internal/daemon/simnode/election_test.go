package simnode

import (
	"slices"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/fake"
)

func TestElectionHasTheLastEntryOfEachMemberOfASet(t *testing.T) {
	election := directoryElection(t.TempDir())
	announce := func(namespace string, c fake.Candidate) []fake.Candidate {
		all, err := election.Announce(object.Ref{Namespace: namespace, Name: "db"}, c)
		if err != nil {
			t.Fatal(err)
		}
		return all
	}
	want := []fake.Candidate{{Member: "db-0", Until: time.Unix(60, 0).UTC()}, {Member: "db-1"}}
	announce("shop", fake.Candidate{Member: "db-0"})
	announce("shop", want[0])
	announce("other", fake.Candidate{Member: "db-2"})
	if got := announce("shop", want[1]); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
