package timing

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"
)

func TestTheManualHasTheTimers(t *testing.T) {
	page, err := os.ReadFile("../../docs/reference/behavior/nodes.md")
	if err != nil {
		t.Fatal(err)
	}
	for name, timer := range map[string]time.Duration{
		"Heartbeat": Heartbeat, "Second try": SecondTry, "Master silence": MasterSilence, "Stale view": StaleView,
		"Suspicion": Suspicion, "Leave wait": LeaveWait, "Node timeout": NodeTimeout, "Mass silence": MassSilenceFactor * NodeTimeout,
		"Broken node": BrokenNode, "Hold-down": HoldDown, "Shortest lease": ShortestLease, "Lease margin": LeaseMargin,
	} {
		if row := fmt.Sprintf("| %s | %g s |", name, timer.Seconds()); !strings.Contains(string(page), row) {
			t.Errorf("docs/reference/behavior/nodes.md has no row that begins with %q", row)
		}
	}
}
