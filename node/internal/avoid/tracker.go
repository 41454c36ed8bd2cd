// Package avoid takes the pods of failed nodes out of a node's view of the network, long before the masters
// replace them. The agent passes in each view with the results of its path tests, and gives the result to the proxy,
// DNS and the ingress.
package avoid

import (
	"reflect"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/timing"
)

// Paths is what a node's tests show about its paths to other nodes. The lists have sorted names.
type Paths struct {
	Tested      bool     // false with CNI plugins
	Unreachable []string // these nodes do not answer
	Dead        []string // those of them that used to answer, and whose failure has lasted
	// Blind means that no node has ever answered, so the network may only filter the tests.
	Blind bool
	// Alone means that several nodes are unreachable, and none answers.
	Alone bool
	// Isolated means that the node is alone, while other nodes report that they reach each other.
	Isolated bool
}

// standing ranks nodes by how likely their pods are to answer. Lower is better.
type standing int

const (
	working    standing = iota
	recovering          // it has worked for less than timing.HoldDown since it failed
	silent              // the masters get no reports from it
	unreachable
)

// Tracker remembers which nodes have failed recently. Only Self needs to be set.
type Tracker struct {
	Self string // the name of this node

	recovered map[string]time.Time                    // by node; zero while it is failing
	filtered  map[*object.Endpoints]*object.Endpoints // the last results that differ from their originals
}

// View returns the view for the node's tools, and the services whose pods are all out of reach. Objects keep their
// pointers from call to call unless their result changes.
func (t *Tracker) View(v *object.NetworkView, paths Paths, now time.Time) (_ *object.NetworkView, stranded []object.Ref) {
	out := *v
	out.Abandoned = t.abandoned(v, paths)
	out.Endpoints = slices.Clone(v.Endpoints)
	f := filter{view: v, self: t.Self, paths: paths, standings: t.standings(v, paths, now)}
	filtered := map[*object.Endpoints]*object.Endpoints{}
	for i, original := range v.Endpoints {
		e := f.endpoints(original)
		if f.stranded(e) {
			stranded = append(stranded, serviceOf(e))
		}
		if e == original {
			continue
		}
		if last := t.filtered[original]; last != nil && reflect.DeepEqual(last.Spec, e.Spec) {
			e = last
		}
		out.Endpoints[i], filtered[original] = e, e
	}
	t.filtered = filtered
	return &out, stranded
}

// standings returns the nodes to avoid, and starts and ends their hold-downs.
func (t *Tracker) standings(v *object.NetworkView, paths Paths, now time.Time) map[string]standing {
	standings, recovered := map[string]standing{}, map[string]time.Time{}
	for _, n := range v.Nodes {
		if n.Name == t.Self {
			continue
		}
		if s := standingOf(n, paths); s != working {
			standings[n.Name], recovered[n.Name] = s, time.Time{}
			continue
		}
		since, failed := t.recovered[n.Name]
		if since.IsZero() {
			since = now
		}
		if failed && now.Sub(since) < timing.HoldDown {
			standings[n.Name], recovered[n.Name] = recovering, since
		}
	}
	t.recovered = recovered
	return standings
}

func standingOf(n *object.Node, paths Paths) standing {
	failsTests := has(paths.Unreachable, n.Name) && !paths.Blind
	switch {
	case failsTests, paths.Isolated, n.Status.Network.Isolated:
		return unreachable
	case !Reports(n):
		return silent
	}
	return working
}

// abandoned returns the value of NetworkView.Abandoned.
func (t *Tracker) abandoned(v *object.NetworkView, paths Paths) (names []string) {
	for _, n := range v.Nodes {
		if n.Name != t.Self && (n.Status.Condition == object.NodeLost || has(paths.Dead, n.Name)) {
			names = append(names, n.Name)
		}
	}
	return names
}

// Reports returns whether the masters hear from a node, so that its status is current.
func Reports(n *object.Node) bool {
	return n.Status.Condition != object.NodeLost && n.Status.SilentSince.IsZero()
}

func has(sorted []string, name string) bool {
	_, ok := slices.BinarySearch(sorted, name)
	return ok
}
