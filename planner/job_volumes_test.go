package planner

import (
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// Every pod of a run has the job's volumes, and therefore runs where they are.
func TestEveryPodOfAJobHasItsVolumes(t *testing.T) {
	c := newCluster(t, 3)
	job := mounting(migrateJob("m:1", func(j *object.Job) { j.Spec.Replicas, j.Spec.Parallel = 3, 1 }), true, "input")
	c.apply(c.plan(request(namedVolume("input"), job)), time.Second)
	count := 0
	for p := range c.store.Snapshot().PodsOf(job.Ref()) {
		if count++; len(p.Spec.Volumes) != 1 || p.Spec.Node != volumeOf(t, c, "input").Spec.Node {
			t.Errorf("%s runs on %s with the volumes %v", p.Name, p.Spec.Node, p.Spec.Volumes)
		}
	}
	if count != 3 {
		t.Errorf("the job has %d pods", count)
	}
}
