package network

import (
	"errors"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/internal/avoid"
	"github.com/berthdev/berth/node/internal/pathprobe"
)

const (
	// mostUnreachable limits the nodes that one node names in its status.
	mostUnreachable = 8
	// isolationPatience lets all nodes repeat their tests, whose results may be from before a repair.
	isolationPatience = pathprobe.Period + time.Second
)

var errIsolated = errors.New("the node is isolated: it reaches the pods of no other node, while those reach each other; check its link, routes and firewall")

// Reachability returns the current results of the path tests, for the agent. It can always be called.
func (r *Routes) Reachability() avoid.Paths {
	found := r.prober.Result()
	r.mu.Lock()
	defer r.mu.Unlock()
	return avoid.Paths{
		Tested: r.cfg.Source.IsValid(), Unreachable: found.Unreachable, Dead: found.Dead,
		Blind: !found.Answered, Alone: found.Alone, Isolated: found.Alone && !r.isolatedSince.IsZero(),
	}
}

// ring has the ways to the nodes that can be tested, beginning with the range after this node's. So every node is
// among the first peers of some others.
type ring []way

func (r *Routes) ringOf(v *object.NetworkView, want []way) ring {
	if v.Network == nil || v.Network.Spec.CNI != "" {
		return nil
	}
	after, _ := slices.BinarySearchFunc(want, r.cfg.Range.Addr(), func(w way, a netip.Addr) int { return w.to.Addr().Compare(a) })
	return slices.DeleteFunc(slices.Concat(want[after:], want[:after]), func(w way) bool { return w.peer.Status.PodRange != w.to.String() })
}

// unreachableIn returns the nodes that a status names as unreachable.
func unreachableIn(status object.NodeNetwork) []string {
	if status.Unreachable == "" {
		return nil
	}
	return strings.Split(status.Unreachable, ",")
}

// complaints counts for each node how many peers cannot reach it.
func (g ring) complaints() map[string]int {
	count := map[string]int{}
	for _, w := range g {
		if avoid.Reports(w.peer) && !w.peer.Status.Network.Isolated {
			for _, name := range unreachableIn(w.peer.Status.Network) {
				count[name]++
			}
		}
	}
	return count
}

// peers returns what the prober needs to know about the nodes.
func (g ring) peers(mtu func(way) int) []pathprobe.Peer {
	complaints := g.complaints()
	peers := make([]pathprobe.Peer, len(g))
	neighbors := 0
	for i, w := range g {
		reports := avoid.Reports(w.peer)
		peers[i] = pathprobe.Peer{
			Name: w.node, Gateway: w.to.Addr().Next(), MTU: mtu(w),
			Neighbor:  reports && neighbors < pathprobe.Neighbors,
			Suspected: !reports || complaints[w.node] > 0,
			Excused:   !reports || w.peer.Status.Condition != object.NodeReady,
		}
		if reports {
			neighbors++
		}
	}
	return peers
}

// toReport returns the sorted names of the unreachable nodes that this node puts into its status. Every status goes to
// all nodes, so only a node's neighbors repeat what is known already. named is the previous result.
func (g ring) toReport(peers []pathprobe.Peer, unreachable, named []string) (names []string) {
	for i, p := range peers {
		if _, failed := slices.BinarySearch(unreachable, p.Name); !failed || !avoid.Reports(g[i].peer) {
			continue
		}
		responsible := p.Neighbor || !p.Suspected || slices.Contains(named, p.Name)
		if responsible && len(names) < mostUnreachable {
			names = append(names, p.Name)
		}
	}
	slices.Sort(names)
	return names
}

// excludes reports whether two peers reach each other, but not this node. They must be next to each other in the
// ring, because only neighbors are sure to report a failure.
func (g ring) excludes(self string) bool {
	misses := func(n *object.Node, name string) bool { return slices.Contains(unreachableIn(n.Status.Network), name) }
	reporting := slices.DeleteFunc(slices.Clone(g), func(w way) bool { return !avoid.Reports(w.peer) || w.peer.Status.Network.Isolated })
	for i := 1; i < len(reporting); i++ {
		a, b := reporting[i-1].peer, reporting[i].peer
		connected := !misses(a, b.Name) && !misses(b, a.Name)
		if connected && misses(a, self) && misses(b, self) {
			return true
		}
	}
	return false
}

// assessPaths gives the prober its peers, and puts its verdicts into the status. It returns the failures to explain.
func (r *Routes) assessPaths(g ring, mtu func(way) int) (failures []pathprobe.Failure, probed bool) {
	peers := g.peers(mtu)
	r.prober.SetPeers(peers)
	found := r.prober.Result()
	r.mu.Lock()
	defer r.mu.Unlock()
	named := g.toReport(peers, found.Unreachable, unreachableIn(r.status))
	r.status.Unreachable = strings.Join(named, ",")
	isolated := found.Alone && g.excludes(r.cfg.Node)
	if !isolated {
		r.isolatedSince = time.Time{}
	} else if r.isolatedSince.IsZero() {
		r.isolatedSince = time.Now()
		r.cfg.Changed()
		time.AfterFunc(isolationPatience, r.cfg.Changed)
	}
	r.status.Isolated = isolated && time.Since(r.isolatedSince) >= isolationPatience
	leftToOthers := func(f pathprobe.Failure) bool { return f.Passes == 0 && !slices.Contains(named, f.Name) }
	return slices.DeleteFunc(found.Failures, leftToOthers), found.Probed
}
