package simulation

import (
	"fmt"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
)

// splitCapacity requests 10.75 of 12 CPUs. A release of its images splits the rest over the nodes, and fails in its job.
func splitCapacity(version, job, budget string) files {
	pod := func(version, cpu, volume, mount string) string {
		return fmt.Sprintf("pod {\n%s\ncontainer \"main\" {\nimage = \"app:%s\"\nresources { cpu = %q }\n%s\nreadiness {\ntcp { port = 80 }\n}\n}\n}\n", volume, version, cpu, mount)
	}
	text := "berth { stack = \"s\" }\nstateful_set \"w0\" {\nreplicas = 3\n" + pod("1", "500m", `volume "d" { size = "1Mi" }`, `mount "d" { path = "/d" }`) + "}\n"
	const last = "\ndepends_on = [deployment.w3, deployment.w4]"
	for i, w := range []fullWorkload{{2, 500, "1", ""}, {3, 1000, version, budget + last}, {2, 750, version, budget}, {3, 1250, version, budget}} {
		text += fmt.Sprintf("deployment \"w%d\" {\nreplicas = %d\n%s\n%s}\n", i+1, w.replicas, w.budget, pod(w.version, fmt.Sprint(w.millicores, "m"), "", ""))
	}
	text += "job \"smoke\" {\ndepends_on = [stateful_set.w0, deployment.w2, deployment.w3, deployment.w4]\npod {\ncontainer \"main\" { image = \"app:" + job + "\" }\n}\n}\n"
	return files{"main.hcl": text}
}

// A revert without capacity stops a ready pod only if nothing forbids that. Otherwise its advice has to work.
func TestRevertStopsOnlyAllowedPods(t *testing.T) {
	const mayStop, wouldFail = "Revert may stop ready pods", "Revert would fail"
	all := new(object.Amount)
	if err := all.UnmarshalText([]byte("100%")); err != nil {
		t.Fatal(err)
	}
	for name, x := range map[string]struct {
		budget, warning       string
		planGuard, applyGuard *object.Amount
		reverts               bool
	}{
		"no limit":           {warning: mayStop, reverts: true},
		"limits with slack":  {budget: "disruption_budget { max_unavailable = 1 }", planGuard: &object.Amount{N: 1}, warning: mayStop, reverts: true},
		"budget":             {budget: "disruption_budget { max_unavailable = 0 }", warning: wouldFail},
		"guard of the plan":  {planGuard: all, warning: wouldFail},
		"guard of the apply": {applyGuard: all, warning: mayStop},
	} {
		t.Run(name, func(t *testing.T) {
			d := newDice(0, 0, 1)
			a := actor{world: newWorld(newMasters(t), 1<<16, d), dice: d, waits: true}
			c := object.Changeset{Author: "admin"}
			for n := range a.state().List(object.KindNode) { // the layout needs a zone for each node
				next := n.Clone()
				next.Head().Labels = map[string]string{"zone": n.Head().Name}
				c.Update(n, next)
			}
			a.require("nodes can be labeled", a.write(c))
			previous := splitCapacity("1", "1", x.budget)
			a.commit(a.planFiles("apply", "s", previous, ""))
			unguarded := a.planFiles("plan", "s", splitCapacity("2", brokenVersion, x.budget), "")
			p := a.plan("apply", func() (*plan.Request, error) {
				r, err := unguarded.request()
				r.Options.Guards.MinReady = x.planGuard
				return r, err
			})
			if warningOf(p.plan, x.warning) == "" {
				t.Fatalf("the warnings are %v", p.plan.Warnings)
			}
			p.apply.Guards.MinReady = x.applyGuard
			seen := newWatch(a.state(), p.plan)
			a.watch = seen
			if _, err := a.masters.apply(&p.apply); err != nil {
				t.Fatal(err)
			}
			a.comeToRest()
			for _, planned := range p.plan.Forecast.Lowest {
				if missing := planned.Want - seen.lowest[planned.Workload]; missing > 1 || missing > 0 && !x.reverts {
					t.Errorf("%s lacked %d ready pods", planned.Workload, missing)
				}
			}
			if !x.reverts {
				if rev := newestRevision(a.state(), "s"); !strings.Contains(rev.Status.Message, "--stop-first") {
					t.Fatalf("the revert is: %s", describe(rev))
				}
				a.concessions.StopFirst = true
				a.commit(a.planFiles("apply --stop-first", "s", previous, ""))
			}
			if a.failure != nil {
				t.Fatal(a.report())
			}
			if images := a.imagesOf(func(r object.Ref) bool { return r.Kind == object.KindDeployment }); fmt.Sprint(images) != "map[app:1:10]" {
				t.Errorf("the machines run %v", images)
			}
		})
	}
}
