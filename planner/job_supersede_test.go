package planner

import (
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
)

// The first wave of a release writes the config map and is stuck on another workload. The plan that replaces
// it finds no difference in the config map, and still has to run the job before the deployment rolls.
func TestASupersedingPlanRunsTheJobOfAWrittenConfigMap(t *testing.T) {
	job := migrateJob("job:1", func(j *object.Job) { j.Spec.Pod.Volumes = []object.Volume{{Name: "conf", ConfigMap: "conf"}} })
	release := func(conf, slow string) plan.Desired {
		d := request(configMap("conf", conf), job.Clone(), deployment("web", "web:1", 2, reading("conf")), deployment("slow", slow, 1))
		d.Objects[1].DependsOn = []object.Ref{d.Objects[0].Object.Ref()}
		d.Objects[2].DependsOn = []object.Ref{d.Objects[0].Object.Ref(), job.Ref()}
		return d
	}
	runs := func(v *state.Snapshot) int {
		j, _ := state.Find[*object.Job](v, job.Ref())
		if j.Status.Phase != object.JobSucceeded {
			return j.Status.Number - 1
		}
		return j.Status.Number
	}
	for name, superseded := range map[string][]string{"once": {"slow:2"}, "twice": {"slow:2", "slow:3"}} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, 2)
			c.deploy(release("a", "slow:1"))
			old := c.deploymentStatus("web").Set
			for _, slow := range superseded {
				d := release("b", slow)
				d.Objects[1].DependsOn = append(d.Objects[1].DependsOn, d.Objects[3].Object.Ref())
				if rev := c.begin(c.make(d)); rev.Status.Phase.Final() || runs(c.store.Snapshot()) != 1 {
					t.Fatalf("the release is not stuck before its job: %+v", rev.Status)
				}
			}
			fix := c.make(release("b", "slow:1"))
			rev := c.carryOut(*fix, &scenario{startup: func() time.Duration { return time.Second }, every: func(v *state.Snapshot) {
				if c.deploymentStatus("web").Set != old && runs(v) != 2 {
					t.Fatal("the deployment rolls before the job has run for the new config map")
				}
			}})
			if n := runs(c.store.Snapshot()); rev.Status.Phase != object.RevisionHealthy || n != 2 || c.deploymentStatus("web").Set == old {
				t.Fatalf("%d runs: %+v", n, rev.Status)
			}
			if p := c.make(release("b", "slow:1")); !p.Empty() {
				t.Errorf("the next plan has changes: %+v", p.Changes)
			}
		})
	}
}
