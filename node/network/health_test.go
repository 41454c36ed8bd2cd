package network

import (
	"fmt"
	"strings"
	"testing"

	"github.com/berthdev/berth/node/internal/pathprobe"
)

func TestSilentPeerMayBeDown(t *testing.T) {
	var routes table
	routes.uplink.hasAddress = true
	got := fmt.Sprint(new(Routes).explainFailures(&routes, "wireguard", []way{{node: "c"}}, []pathprobe.Failure{{Peer: pathprobe.Peer{Name: "c"}}}))
	if before, _, ok := strings.Cut(got, "Open UDP port"); !ok || !strings.Contains(before, "a node is down") {
		t.Errorf("the problem does not name both causes: %s", got)
	}
}
