package planview

import (
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
)

// The forecast lists a start time under the new tag, which may never have run.
func TestStartTimesAreShownAsEstimates(t *testing.T) {
	var out strings.Builder
	f := &object.Forecast{Starts: []object.StartTime{{Image: "api:2", Ready: object.Duration(20 * time.Second)}}}
	newPrinter(&out, display.Options{}).verdict(f, time.Time{})
	if want := "Estimated start times, from earlier pods of this or another tag: api:2 20s."; !strings.Contains(out.String(), want) {
		t.Errorf("want %q, got:\n%s", want, &out)
	}
}
