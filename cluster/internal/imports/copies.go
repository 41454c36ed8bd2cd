package imports

import (
	"crypto/sha256"
	"fmt"
	"iter"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

const (
	// copies is the number of nodes that keep an image.
	copies = 3
	// maxPeers limits the nodes that another one tries for the blobs of one image.
	maxPeers = 6
)

// canKeep reports whether a node's agent can store and serve copies. Simulated and older ones cannot.
func canKeep(n *object.Node) bool {
	return n.Format() >= object.KindImageRecord.Since() && n.Status.Attributes["containerd"] != ""
}

// readyNodes returns the ready nodes that can keep copies, and the other ready ones.
func readyNodes(v *state.Snapshot) (keepers, others []*object.Node) {
	for n := range state.All[*object.Node](v, object.KindNode) {
		switch {
		case n.Status.Condition != object.NodeReady:
		case canKeep(n):
			keepers = append(keepers, n)
		default:
			others = append(others, n)
		}
	}
	return keepers, others
}

// Supported reports whether the cluster has a node that can keep copies.
func Supported(v *state.Snapshot) bool {
	return slices.ContainsFunc(slices.Collect(state.All[*object.Node](v, object.KindNode)), canKeep)
}

// has reports whether a node has an image. A node lists only a limited number of images, and then the record counts.
func has(n *object.Node, image object.ImageRecordSpec) bool {
	digest := []string{object.PresentImage(image.Digest)}
	return n.CountImages(digest) > 0 || slices.Contains(image.Import.Nodes, n.Name) && !n.LacksImages(digest)
}

// recorded returns the nodes of an image's record that exist and are not lost.
func recorded(v *state.Snapshot, image object.ImageRecordSpec) (out []*object.Node) {
	for _, name := range image.Import.Nodes {
		if n, ok := state.Find[*object.Node](v, object.Ref{Kind: object.KindNode, Name: name}); ok && n.Status.Condition != object.NodeLost {
			out = append(out, n)
		}
	}
	return out
}

// sources yields the nodes from which an image can be read: those of its record, and then others that have fetched it.
func sources(v *state.Snapshot, image object.ImageRecordSpec) iter.Seq[*object.Node] {
	return func(yield func(*object.Node) bool) {
		for _, n := range recorded(v, image) {
			if has(n, image) && !yield(n) {
				return
			}
		}
		for n := range state.All[*object.Node](v, object.KindNode) {
			if n.Status.Condition != object.NodeLost && has(n, image) && canKeep(n) && !slices.Contains(image.Import.Nodes, n.Name) && !yield(n) {
				return
			}
		}
	}
}

// HasCopy reports whether a node that is not lost has an imported image, apart from some nodes.
func HasCopy(v *state.Snapshot, r *object.ImageRecord, except ...string) bool {
	for n := range sources(v, r.Spec) {
		if !slices.Contains(except, n.Name) {
			return true
		}
	}
	return false
}

// Peers returns the nodes to ask for the blobs of an image. They include those of its record that have not reported it yet.
func Peers(v *state.Snapshot, image object.ImageRecordSpec) (out []object.ImagePeer) {
	nodes := recorded(v, image)
	for n := range sources(v, image) {
		if len(nodes) == maxPeers {
			break
		}
		if !slices.Contains(nodes, n) {
			nodes = append(nodes, n)
		}
	}
	for _, n := range nodes {
		out = append(out, object.ImagePeer{Node: n.Name, Address: n.Status.Address})
	}
	return out
}

// choose removes up to n nodes from the candidates, and returns them as further holders of an image. It prefers nodes
// that are not drained, then new zones, and then nodes that have the image. Otherwise the versions of a repository go to
// the same nodes, where they share layers.
func choose(candidates, holders []*object.Node, image object.ImageRecordSpec, n int) (chosen, rest []*object.Node) {
	rest = slices.Clone(candidates)
	for len(chosen) < n && len(rest) > 0 {
		taken := slices.Concat(holders, chosen)
		ranks := make([]string, len(rest))
		for i, x := range rest {
			sameZone := slices.ContainsFunc(taken, func(h *object.Node) bool { return h.Labels["zone"] == x.Labels["zone"] })
			ranks[i] = fmt.Sprintf("%t %t %t %x", x.Spec.Drain, sameZone, !has(x, image), sha256.Sum256([]byte(image.Namespace+image.Import.Repository+x.Name)))
		}
		best := slices.Index(ranks, slices.Min(ranks)) // "false" sorts before "true"
		chosen = append(chosen, rest[best])
		rest = slices.Delete(rest, best, best+1)
	}
	return chosen, rest
}

// spread gives an image to candidates until it has enough holders, and returns these. It gives up after some failures,
// because they probably have the same cause.
func spread(candidates, holders []*object.Node, image object.ImageRecordSpec, store func(*object.Node) error) []*object.Node {
	for failures := 0; len(holders) < copies && len(candidates) > 0 && failures < 3*copies; {
		var chosen []*object.Node
		chosen, candidates = choose(candidates, holders, image, copies-len(holders))
		for i, err := range each(len(chosen), func(i int) error { return store(chosen[i]) }) {
			if err == nil {
				holders = append(holders, chosen[i])
			} else {
				failures++
			}
		}
	}
	return holders
}

func namesOf(nodes []*object.Node) (names []string) {
	for _, n := range nodes {
		names = append(names, n.Name)
	}
	slices.Sort(names)
	return names
}
