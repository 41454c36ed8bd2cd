package scheduler

import (
	"slices"
	"strconv"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// limit keeps a pod off some nodes because of its volumes or directories, and says why. Many pods
// can share one.
type limit struct {
	why     string   // the rejection by the nodes that it excludes
	nodes   []string // ordered
	only    bool     // it excludes all other nodes, instead of these
	home    bool     // the pod's data is on the only node, so the pod may return while that is cordoned
	returns bool     // a revert restores the pod, so it may also return despite a no_schedule taint
	key     string   // the same for equal limits, and for no others
}

// anywhere is the limit that excludes no node.
var anywhere = &limit{}

// onlyOn returns a limit that excludes all nodes but these, which are ordered by name.
func onlyOn(nodes []string, why string) *limit {
	return &limit{why: why, nodes: nodes, only: true, key: "only " + keyOf(nodes, why)}
}

// notOn returns a limit that excludes these nodes, which are ordered by name.
func notOn(nodes []string, why string) *limit {
	return &limit{why: why, nodes: nodes, key: "not " + keyOf(nodes, why)}
}

func keyOf(nodes []string, why string) string {
	return strconv.Quote(why) + strings.Join(nodes, " ") + ";"
}

// withData returns the limit of a pod whose data is on the disk of a node.
func withData(node string) *limit {
	l := onlyOn([]string{node}, "not in node "+node+" (where its volumes are)")
	l.home = true
	return l
}

func (l *limit) admits(n *object.Node) bool {
	_, listed := slices.BinarySearch(l.nodes, n.Name)
	return listed == l.only
}

// limits are all limits of a pod.
type limits []*limit

func (ls limits) admit(n *object.Node) bool {
	return !slices.ContainsFunc(ls, func(l *limit) bool { return !l.admits(n) })
}

func (ls limits) key() string {
	key := ""
	for _, l := range ls {
		key += l.key
	}
	return key
}
