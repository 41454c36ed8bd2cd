package scheduler

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
)

// unknownWriter returns a node that may write a volume without the state knowing it, or "". After a recovery, that is
// any node that has not finished comparing its pods, unless the state knows on whose disk the data is or will be.
func (s *volumeState) unknownWriter(x *object.PersistentVolume) string {
	if !s.v.Recovery().Follows(&x.Meta) || !x.Spec.Source.Remote && (x.Spec.Node != "" || x.Status.Backup != nil) {
		return ""
	}
	nodes := s.allNodes()
	if i := slices.IndexFunc(nodes, func(n *object.Node) bool { return n.Status.Resync != "" }); i >= 0 {
		return nodes[i].Name
	}
	return ""
}
