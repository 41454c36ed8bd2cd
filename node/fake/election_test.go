package fake

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

func memberOf(set string) func(*object.Pod) {
	return func(p *object.Pod) {
		p.Owner = object.Ref{Kind: object.KindStatefulSet, Namespace: "default", Name: set}
		p.Spec.Pod.Containers[0].Primary = &object.PrimaryProbe{Takeover: object.Duration(20 * time.Second)}
	}
}

func TestElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, election, nodes := newMasters(), &MemoryElection{}, map[string]*Node{}
		for _, name := range []string{"a", "b", "c"} {
			m.add(name, name, "db", memberOf("db"))
			nodes[name] = New(Config{Name: name, Masters: m, Election: election})
			run(t, nodes[name])
		}
		expectClaims := func(after time.Duration, want ...string) {
			t.Helper()
			pass(after)
			var got []string
			for name, pods := range m.pods {
				if m.status(pods[0].Ref()).Primary {
					got = append(got, name)
				}
			}
			if slices.Sort(got); !slices.Equal(got, want) {
				t.Fatalf("the masters have the claims %v, want %v", got, want)
			}
		}
		expectClaims(time.Second, "a")

		for _, name := range []string{"a", "b", "c"} {
			renamed := m.pods[name][0].Clone().(*object.Pod)
			renamed.Owner.Name = "store"
			m.orders[name] <- object.WatchEvent{Index: 8, Op: object.WatchUpdate, Ref: renamed.Ref(), Object: object.Any{Object: renamed}}
		}
		m.add("d", "d", "db", memberOf("store"))
		run(t, New(Config{Name: "d", Masters: m, Election: election}))
		expectClaims(time.Second, "a")

		nodes["a"].Freeze(true)
		expectClaims(19*time.Second, "a")
		expectClaims(2*time.Second, "a", "b")
		nodes["a"].Freeze(false)
		expectClaims(time.Second, "b")

		stopped := m.pods["b"][0].Stopped("update")
		stopped.Owner.Name = "store"
		m.orders["b"] <- object.WatchEvent{Index: 9, Op: object.WatchUpdate, Ref: stopped.Ref(), Object: object.Any{Object: stopped}}
		expectClaims(time.Second, "c")
	})
}
