package api

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// mayHaveLogin reports whether a node may read a registry secret, because it has to pull images with it.
func mayHaveLogin(v *state.Snapshot, node string, secret object.Ref) bool {
	for p := range v.PodsOn(node) {
		if p.Namespace != secret.Namespace || p.Terminal() && !p.Returns() {
			continue
		}
		if t := v.Template(p); t != nil && slices.Contains(t.Logins(), secret.Name) {
			return true
		}
	}
	for x := range v.ImagePulls(object.Ref{Kind: object.KindNode, Name: node}) {
		if x.Namespace == secret.Namespace && !x.Status.Done && slices.Contains(x.Spec.Pod.Logins, secret.Name) {
			return true
		}
	}
	return false
}
