package forecast

import (
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/cluster/timing"
)

// holdsSince is the format from which ingress nodes hold requests.
const holdsSince = 6

// addHolds marks the gaps in which requests wait: those of HTTP paths that keep their services.
func addHolds(before, after *state.Snapshot, gaps []object.Gap) {
	isOlder := func(n *object.Node) bool { return n.ListensForIngress() && n.Format() < holdsSince }
	if len(gaps) == 0 || hasNode(after, isOlder) {
		return
	}
	for i, g := range gaps {
		if g.Lasting || !strings.HasPrefix(g.Route, "path[") {
			continue
		}
		was, existed := state.Find[*object.Ingress](before, g.Ref)
		is, exists := state.Find[*object.Ingress](after, g.Ref)
		if existed && exists && slices.Equal(was.Destinations(), is.Destinations()) {
			gaps[i].Hold = object.Duration(timing.RequestHold)
		}
	}
}
