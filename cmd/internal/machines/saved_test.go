package machines

import (
	"slices"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

func TestStalePlans(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*world)
		stale  string
	}{
		"another leader":         {func(w *world) { w.leader = "b" }, ""},
		"rebooted by hand":       {func(w *world) { w.powerOn(w.servers["b"]) }, ""},
		"another needs a reboot": {func(w *world) { w.servers["a"].rebootNeeded = true }, ""},
		"upgraded":               {func(w *world) { w.runRelease("0.2.1") }, "restart the master of a"},
		"stopped by hand":        {func(w *world) { w.servers["a"].agent.running = "" }, "start the agent of a"},
		"reinstalled again":      {func(w *world) { w.reinstall("c") }, "remove the node c"},
		"backup deleted":         {func(w *world) { w.volumes[0].Origin = Origin{} }, "remove the node c"},
	} {
		w := running(t, "a b c")
		w.addVolume("c", "a backup")
		w.reinstall("c")
		w.servers["b"].rebootNeeded = true
		saved := save(t, w.input(Options{Reboot: []string{RebootNeeded}, Replace: []string{"c"}, DestroyData: true}))
		c.change(w)
		in := w.input(Options{})
		p := saved.Resume(in.Facts, in.Cluster)
		expectDiagnostics(t, p.Refusals)
		err := saved.Check(p)
		if object.IsCode(err, object.CodeStale) != (c.stale != "") || err != nil && !strings.Contains(err.Error(), c.stale) {
			t.Errorf("%s: got %v, want %q", name, err, c.stale)
		}
	}
}

func TestSavedPlanCreatesOneCluster(t *testing.T) {
	w := newWorld(t, "a")
	saved := save(t, w.input(Options{}))
	w.apply(saved.Plan, Options{})
	w.reinstall("a")
	if saved.Check(saved.Resume(w.input(Options{}).Facts, nil)) == nil {
		t.Error("the plan can create a second cluster")
	}
}

func TestNewPauseIsStale(t *testing.T) {
	in := running(t, "a b c").input(Options{Reboot: []string{"b"}})
	saved := save(t, in)
	p := saved.Resume(in.Facts, in.Cluster)
	drain := slices.IndexFunc(p.Steps, func(s Step) bool { return s.Kind == StepDrain })
	p.AddForecast(drain, &object.Forecast{Outages: object.DrainOutages{{Workload: web, Least: 1}}})
	if err := saved.Check(p); err == nil || !strings.Contains(err.Error(), "pause deployment/shop/web") {
		t.Errorf("got %v", err)
	}
}

func TestInterruptedDrainAddsNoPauses(t *testing.T) {
	w, o := running(t, "a b c"), Options{Reboot: []string{RebootAll}}
	planWith := func(f *object.Forecast) *Plan {
		p := Make(w.input(o))
		for i, s := range p.Steps {
			if s.Kind == StepDrain && s.Machine != "b" {
				p.AddForecast(i, f)
			}
		}
		return p
	}
	first := planWith(&object.Forecast{})
	first.Steps = first.Steps[:2]
	w.apply(first, o)
	w.require(w.nodes["b"].scheduling == Drained, "b is not drained")

	// With b drained, the drain of another node seems to cost a set of three its majority.
	if p := planWith(&object.Forecast{Outages: object.DrainOutages{{Workload: web, Ready: 1, Least: 2}}}); p.Outage() {
		t.Errorf("steps: %s", outline(p.Steps))
	}
}

func TestSwitchoverIsAnnouncedForLaterDrains(t *testing.T) {
	p := Make(running(t, "a b c").input(Options{Reboot: []string{RebootAll}}))
	gap := object.Gap{Ref: object.Ref{Kind: object.KindService, Namespace: "shop", Name: "db"}, Switchover: true}
	var announced []int
	for i := range p.Steps {
		if p.Steps[i].Kind != StepDrain {
			continue
		}
		if len(announced) == 1 {
			p.AddForecast(i, &object.Forecast{Gaps: []object.Gap{gap}})
		}
		announced = append(announced, len(p.Steps[i].Impact.Switchovers))
	}
	if !slices.Equal(announced, []int{0, 1, 1}) || p.Outage() {
		t.Errorf("the drains announce %v switchovers, and the outage is %t", announced, p.Outage())
	}
}
