package master

import (
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/cluster/state"
)

// These are the reasons for which a node cannot report, even if it is running.
const (
	missedRotation     = "has missed a rotation of the CA"
	expiredCertificate = "has an expired certificate"
	unknownCertificate = "probably has an expired certificate"
)

// explainStranded returns the changes that give lost nodes the remedy as their message, if they have no valid
// certificate of the CA's current generation.
func explainStranded(v *state.Snapshot, generation int, now time.Time) (out []object.Changeset) {
	var certificates map[string]newestCertificate
	for n := range state.All[*object.Node](v, object.KindNode) {
		if n.Status.Condition != object.NodeLost {
			continue
		}
		remedy := "; " + object.RejoinNode(n.Name)
		if strings.HasSuffix(n.Status.Message, remedy) {
			continue
		}
		if certificates == nil {
			certificates = certificatesOfNodes(v)
		}
		var why string
		switch c, recorded := certificates[n.Name]; {
		case recorded && now.After(c.expires):
			why = expiredCertificate
		case c.generation < generation:
			why = missedRotation
		case !recorded && now.Sub(n.CreatedAt) > pki.Lifetime(pki.RoleNode): // a record is deleted soon after it expires
			why = unknownCertificate
		default:
			continue
		}
		after := n.Clone().(*object.Node)
		after.Status.Message = why + remedy
		cs := object.Changeset{Author: "master", Reason: "node " + n.Name + " " + why, Time: now}
		cs.UpdateStatus(n, after)
		out = append(out, cs)
	}
	return out
}

// newestCertificate has the latest generation of the CA and the latest expiry among the certificates of a node.
type newestCertificate struct {
	generation int
	expires    time.Time
}

func certificatesOfNodes(v *state.Snapshot) map[string]newestCertificate {
	nodes := map[string]newestCertificate{}
	for c := range state.All[*object.Certificate](v, object.KindCertificate) {
		if c.Spec.Role != object.RoleNode || strings.HasPrefix(c.Name, object.CertificatesOf) {
			continue
		}
		newest := nodes[c.Spec.Holder]
		newest.generation = max(newest.generation, c.Spec.Generation)
		if c.Spec.Expires.After(newest.expires) {
			newest.expires = c.Spec.Expires
		}
		nodes[c.Spec.Holder] = newest
	}
	return nodes
}
