package autoscale

import (
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// report changes the usage and the status of all pods.
func (c *cluster) report(used object.CPU, changes ...func(*object.PodStatus)) {
	var x object.Changeset
	for p := range c.store.Snapshot().PodsFor(web) {
		next := p.Clone().(*object.Pod)
		for _, change := range changes {
			change(&next.Status)
		}
		c.cpu[p.Name] = used
		x.UpdateStatus(p, next)
	}
	c.write(x)
}

func failProbe(s *object.PodStatus)              { s.Ready, s.ReadySince = false, time.Time{} }
func (c *cluster) passProbe(s *object.PodStatus) { s.Ready, s.ReadySince = true, c.now }
func (c *cluster) restart(s *object.PodStatus) {
	s.Containers = []object.ContainerStatus{{State: "running", Started: c.now}}
}

func TestOverloadedPodsCount(t *testing.T) {
	for name, overload := range map[string]func(*cluster){
		"unready":     func(c *cluster) { c.report(150, failProbe) },
		"ready again": func(c *cluster) { c.report(150, c.passProbe) },
		"restarted by a liveness probe": func(c *cluster) {
			c.report(0, failProbe)
			c.pass(Period)
			c.report(150, c.restart, c.passProbe)
			c.expect(settleTime, 2)
		},
		"unready before the leader changed": func(c *cluster) {
			c.report(150, failProbe)
			c.scaler = NewScaler(c.store.Snapshot())
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, 2, byCPU)
			c.addPods(0, 0, 0)
			c.report(50, c.restart)
			c.expect(time.Hour, 2)
			overload(c)
			c.expect(Period, 6)
		})
	}
}

func TestOnlyAProvenVersionWarmsUpWhileUnready(t *testing.T) {
	for phase, want := range map[object.RolloutPhase]int{object.RolloutStable: 6, object.RolloutProgressing: 2} {
		c := newCluster(t, 2, byCPU)
		set, _ := state.Find[*object.StatefulSet](c.store.Snapshot(), web)
		next := set.Clone().(*object.StatefulSet)
		next.Status.Rollout.Phase = phase
		var x object.Changeset
		x.UpdateStatus(set, next)
		c.write(x)
		c.addPods(0, 150, 150)
		c.pass(15 * time.Second)
		c.report(150, failProbe)
		c.expect(15*time.Second, 2)
		c.expect(time.Minute, want)
	}
}

func TestCrashingPodsWarmUpAgain(t *testing.T) {
	c := newCluster(t, 2, byCPU)
	c.addPods(time.Hour, 50, 50)
	c.pass(Period)
	for range 10 {
		c.report(900, c.restart, failProbe)
		c.pass(time.Minute)
		c.report(900, c.passProbe)
		c.pass(20 * time.Second)
		c.report(900, failProbe, func(s *object.PodStatus) {
			s.Containers = []object.ContainerStatus{{State: "exited", ExitCode: 1, Started: s.Containers[0].Started}}
		})
		c.expect(time.Minute, 2)
	}
}

func TestIdleUnreadyPodsAreReported(t *testing.T) {
	c := newCluster(t, 2, byCPU)
	c.addPods(time.Hour, 50, 50)
	c.pass(Period)
	c.report(0, failProbe)
	if s := c.expect(time.Hour, 2); !strings.Contains(s.Problem, "no pod is ready") {
		t.Errorf("the problem is %q", s.Problem)
	}
}

func TestAPartialResultOnlyScalesUp(t *testing.T) {
	c := newCluster(t, 2, object.Autoscale{Max: 9, Queries: []object.QueryTarget{{Name: "queue", PerPod: 10}}})
	c.total.Problem = "the result is partial"
	c.expect(time.Hour, 2)
	c.total.Number = 50
	c.expect(Period, 5)
}
