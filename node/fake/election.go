package fake

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// electionPeriod is how often a member renews its candidacy.
const electionPeriod = 100 * time.Millisecond

// Election connects the members of stateful sets with a primary probe across nodes, as etcd does for a real program.
// The member that has been a candidate for the longest time is the primary.
type Election interface {
	// Announce replaces the entry of a member, and returns those of all members of the set.
	Announce(set object.Ref, c Candidate) ([]Candidate, error)
}

// Candidate is the entry of a member in an Election. It counts only before Until.
type Candidate struct {
	Member       string
	Since, Until time.Time
}

// MemoryElection is the Election of nodes in one process. Its zero value is ready to use.
type MemoryElection struct {
	mu   sync.Mutex
	sets map[object.Ref][]Candidate
}

// Announce implements Election.
func (e *MemoryElection) Announce(set object.Ref, c Candidate) ([]Candidate, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.sets == nil {
		e.sets = map[object.Ref][]Candidate{}
	}
	others := slices.DeleteFunc(e.sets[set], func(x Candidate) bool { return x.Member == c.Member })
	e.sets[set] = append(others, c)
	return slices.Clone(e.sets[set]), nil
}

// campaign keeps a pod a candidate while it is ready, and reports whether it is the primary. A pod that stops withdraws
// at once. The entry of one whose node is frozen or has ended expires after the takeover.
func (n *Node) campaign(ctx context.Context, ref object.Ref, p *pod, takeover time.Duration) {
	entry, set := Candidate{Member: ref.Name}, p.row.Owner
	for {
		stopping := p.wait(ctx, electionPeriod) != nil
		if ctx.Err() != nil {
			return
		}
		n.mu.Lock()
		status, owner, frozen := p.status, p.owner, n.frozen
		n.mu.Unlock()
		if owner != set {
			_, _ = n.cfg.Election.Announce(set, Candidate{Member: ref.Name}) // otherwise the entry expires
			set = owner
			if !status.Primary {
				entry.Since = now() // the primary gets time to arrive under the new name
			}
		}

		leads := status.Primary && now().Before(entry.Until)
		if !frozen {
			entry = entry.renewed(status.Ready && !stopping, takeover)
			all, err := n.cfg.Election.Announce(set, entry)
			leads = err == nil && seniorOf(all) == entry.Member
		}
		if leads = leads && !stopping; leads != status.Primary {
			n.update(ref, p, func(s *object.PodStatus) { s.Primary = leads })
		}
		if stopping {
			return
		}
	}
}

// renewed returns the next entry of a member. After an interruption, it starts again as the youngest candidate.
func (c Candidate) renewed(stands bool, takeover time.Duration) Candidate {
	if !stands {
		return Candidate{Member: c.Member}
	}
	if !now().Before(c.Until) {
		c.Since = now()
	}
	c.Until = now().Add(max(takeover, 3*electionPeriod))
	return c
}

// seniorOf returns the member with the oldest valid entry, or "". An entry counts only after one period, by which
// time those of the same moment have arrived, too.
func seniorOf(all []Candidate) string {
	valid := slices.DeleteFunc(all, func(c Candidate) bool { return !now().Before(c.Until) || now().Sub(c.Since) < electionPeriod })
	if len(valid) == 0 {
		return ""
	}
	return slices.MinFunc(valid, func(a, b Candidate) int {
		return cmp.Or(a.Since.Compare(b.Since), cmp.Compare(a.Member, b.Member))
	}).Member
}
