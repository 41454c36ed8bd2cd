package master

import (
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// explainStranded returns the changes that give lost nodes the remedy as their message, if they have no
// certificate of the CA's current generation. Such a node cannot report, even if it is running.
func explainStranded(v *state.Snapshot, generation int, now time.Time) (out []object.Changeset) {
	if generation == 0 {
		return nil
	}
	var renewed map[string]bool
	for n := range state.All[*object.Node](v, object.KindNode) {
		if n.Status.Condition != object.NodeLost {
			continue
		}
		message := "has missed a rotation of the CA; " + object.RejoinNode(n.Name)
		if n.Status.Message == message {
			continue
		}
		if renewed == nil {
			renewed = nodesWithCertificates(v, generation)
		}
		if renewed[n.Name] {
			continue
		}
		after := n.Clone().(*object.Node)
		after.Status.Message = message
		cs := object.Changeset{Author: "master", Reason: "node " + n.Name + " has missed a rotation of the CA", Time: now}
		cs.UpdateStatus(n, after)
		out = append(out, cs)
	}
	return out
}

// nodesWithCertificates returns the nodes that have a certificate of a generation of the CA, or of a later one.
func nodesWithCertificates(v *state.Snapshot, generation int) map[string]bool {
	nodes := map[string]bool{}
	for c := range state.All[*object.Certificate](v, object.KindCertificate) {
		if c.Spec.Role == object.RoleNode && c.Spec.Generation >= generation {
			nodes[c.Spec.Holder] = true
		}
	}
	return nodes
}
