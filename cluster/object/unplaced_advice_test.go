package object

import (
	"strings"
	"testing"
)

// A destroyed volume keeps its space for its retention period, so destroying more volumes would not help.
func TestAdviceForAFullDiskNamesPurge(t *testing.T) {
	if got := (Unplaced{Reason: UnplacedNoRoom}).Advice(); !strings.Contains(got, "berth volume purge") {
		t.Error(got)
	}
}
