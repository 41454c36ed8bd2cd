package planner

import (
	"slices"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

func TestShortLeaseIsAWarning(t *testing.T) {
	for lease, want := range map[time.Duration]bool{0: false, 12 * time.Second: true, 15 * time.Second: false} {
		v := newCluster(t, 1).store.Snapshot()
		web := deployment("web", "web:1", 1, func(d *object.Deployment) { d.Spec.Pod.StopWhenCutOff = object.Duration(lease) })
		p, _ := diffOf(v, request(web))
		_, found := Check(v, &p)
		warns := slices.ContainsFunc(found, func(d object.Diagnostic) bool { return d.Path == "pod.stop_when_cut_off" })
		if warns != want || found.HasErrors() {
			t.Errorf("a lease of %s gives %v", lease, found)
		}
	}
}
