package machines

import (
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

func TestGate(t *testing.T) {
	logs := object.Ref{Kind: object.KindDaemonSet, Namespace: "shop", Name: "logs"}
	for name, c := range map[string]struct {
		change func(*Cluster)
		want   string
	}{
		"broken before": {func(*Cluster) {}, ""},
		"scaled down":   {func(c *Cluster) { c.Workloads[0] = Workload{Ref: web, Ready: 1, Desired: 1} }, ""},
		"node removed":  {func(c *Cluster) { c.Workloads[1] = Workload{Ref: logs, Ready: 1, Desired: 2} }, ""},
		"fewer pods":    {func(c *Cluster) { c.Workloads[0].Ready = 1 }, "shop/deployment.web has 1 of 2 pods ready"},
		"power cut":     {func(c *Cluster) { c.Nodes[0].Silent = true }, "node a has not reported"},
		"network":       {func(c *Cluster) { c.Nodes[1].Network = "no path to a" }, "node b has not passed its network test: no path to a"},
		"master":        {func(c *Cluster) { c.Masters[2].Alive = false }, "master c does not answer"},
	} {
		in := running(t, "a b c").input(Options{})
		in.Cluster.Workloads = []Workload{{Ref: web, Ready: 2, Desired: 3}, {Ref: logs, Ready: 2, Desired: 3}}
		in.Cluster.Nodes[2].Condition = object.NodeNotReady
		p := Make(in)
		c.change(in.Cluster)
		if got := strings.Join(p.Waits(GateAll, &Step{}, in.Cluster), "; "); got != c.want {
			t.Errorf("%s: waits for %q, want %q", name, got, c.want)
		}
	}
}

func TestAllowDegradedAcceptsOnlyEarlierDamage(t *testing.T) {
	w := running(t, "a b c")
	w.breaksPod = func() bool { return true }
	o := Options{Reboot: []string{RebootAll}}
	for range 2 {
		w.apply(Make(w.input(o)), o)
		w.require(len(w.rebooted) == 1, "rebooted: %v", w.rebooted)
	}
	o.AllowDegraded, w.damaged = true, false
	saved := save(t, w.input(o))
	for range 2 {
		in := w.input(o)
		w.apply(saved.Resume(in.Facts, in.Cluster), o)
		w.require(len(w.rebooted) == 2, "rebooted: %v", w.rebooted)
	}
}

func TestGateWaitsForMembersAndTheirPrimary(t *testing.T) {
	db := func(available int, noPrimarySince time.Time) []Workload {
		return []Workload{WorkloadOf(&object.StatefulSet{
			Meta:   object.Meta{Kind: object.KindStatefulSet, Namespace: "shop", Name: "db"},
			Spec:   object.StatefulSetSpec{Replicas: 3},
			Status: object.StatefulSetStatus{Rollout: object.RolloutStatus{Ready: 3, Available: available}, NoPrimarySince: noPrimarySince},
		})}
	}
	healthy, returned, vacant := db(3, time.Time{}), db(2, time.Time{}), db(3, time.Unix(1, 0))
	for _, c := range []struct {
		before, now []Workload
		want        string
	}{
		{healthy, returned, "shop/stateful_set.db has a member that has not been ready for its min_ready_time"},
		{healthy, vacant, "shop/stateful_set.db has no primary"},
		{vacant, vacant, ""},
	} {
		in := running(t, "a b c").input(Options{})
		in.Cluster.Workloads = c.before
		p := Make(in)
		in.Cluster.Workloads = c.now
		if got := strings.Join(p.Waits(GateAll, &Step{}, in.Cluster), "; "); got != c.want {
			t.Errorf("waits for %q, want %q", got, c.want)
		}
	}
}
