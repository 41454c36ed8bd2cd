package clustertest

import (
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/controller"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/node/fake"
)

// outages is how many are in the record, and how long the last one took; zero: it lasts.
func (c *Cluster) outages() (n int, last time.Duration) {
	u := controller.Uptime(c.Snapshot())
	if u == nil || len(u.Spec.Outages) == 0 {
		return 0, 0
	}
	x := u.Spec.Outages[len(u.Spec.Outages)-1]
	if u.Down() {
		return len(u.Spec.Outages), 0
	}
	return len(u.Spec.Outages), x.Until.Sub(x.From)
}

// A cluster that is switched off in the middle of a canary goes on with it afterwards, and
// so does one whose clocks are set forward or back: their time has not passed for it.
func TestACanaryOutlivesAPowerCut(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for a rollout in real time")
	}
	t.Parallel()
	slow := fake.Behavior{Ready: 3 * time.Second}
	script := fake.Script{"app:2": slow, "app:3": slow, "app:4": slow}
	c := Start(t, Options{Nodes: 2, Script: script})
	c.Eventually("all masters are known to know the record of outages", func() bool {
		m := c.Master(c.Leader())
		return m != nil && m.Format() >= object.KindUptime.Since()
	})
	roll := func(image string) object.Ref {
		t.Helper()
		d := checkedDeployment(image, object.Check{})
		d.Spec.Update.ProgressDeadline = object.Duration(time.Minute)
		d.Spec.Update.Steps = []object.CanaryStep{{Name: "try", Weight: 50, Pause: object.Duration(time.Second)}}
		applied, err := c.Apply(t.Context(), c.Client(), "shop", d)
		if err != nil {
			t.Fatal(err)
		}
		return applied.Revision
	}
	begun := func() bool { // a pod of the new version is on a node, and is not ready
		d, _ := state.Find[*object.Deployment](c.Snapshot(), object.Ref{Kind: object.KindDeployment, Namespace: "default", Name: "web"})
		return d.Status.Observed == d.Version && d.Status.Canary != nil && d.Status.Canary.Set == d.Status.Set && d.Status.Updated > 0
	}
	healthy := func(revision object.Ref) {
		t.Helper()
		var status object.RevisionStatus
		c.Eventually(revision.Name+" has ended", func() bool {
			r, ok := state.Find[*object.Revision](c.Snapshot(), revision)
			if ok {
				status = r.Status
			}
			return ok && (status.Phase.Final() || status.Phase == object.RevisionReverting)
		})
		if status.Phase != object.RevisionHealthy {
			t.Fatalf("%s is %s: %s", revision.Name, status.Phase, status.Message)
		}
	}
	healthy(roll("app:1"))

	revision := roll("app:2")
	c.Eventually("the canary has begun", begun)
	for _, n := range c.nodes {
		n.Stop()
	}
	masters := c.Masters()
	for _, m := range masters {
		c.Kill(m)
		c.SetClock(m, 5*time.Minute)
	}
	for _, m := range masters {
		c.Restart(m)
	}
	c.Eventually("the new leader has recorded the outage", func() bool { n, last := c.outages(); return n == 1 && last == 0 })
	for _, name := range []string{"n1", "n2"} {
		c.AddNode(fake.Config{Name: name, Script: script}) // a machine that boots
	}
	healthy(revision)
	if n, last := c.outages(); n != 1 || last < 5*time.Minute-time.Second {
		t.Errorf("%d outages, the last of %s", n, last)
	}

	for _, x := range []struct {
		image string
		clock time.Duration
	}{{"app:3", time.Hour}, {"app:4", 0}} {
		revision = roll(x.image)
		c.Eventually("the canary has begun", begun)
		for _, m := range masters {
			c.SetClock(m, x.clock)
		}
		healthy(revision)
	}
}
