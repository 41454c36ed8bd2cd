package simulation

import (
	"fmt"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/clustertest/seeds"
)

// fullStack is the profile of a stack that requests about 90 % of the cluster's CPU, in pods of different sizes. A release
// can split the free capacity over the nodes so that its revert finds none.
type fullStack []fullWorkload

type fullWorkload struct {
	replicas, millicores int
	version              string
	budget               string
}

func newFullStack(d dice) fullStack {
	var s fullStack
	for left := oneOf(d, 10250, 10500, 10750, 11000); left > 0; {
		w := fullWorkload{millicores: min(left, oneOf(d, 250, 500, 750, 1000, 1000)), version: "1"}
		w.replicas = min(1+d.IntN(4), left/w.millicores)
		if d.percent(15) {
			w.budget = fmt.Sprintf("disruption_budget { max_unavailable = %d }\n", d.IntN(2))
		}
		s = append(s, w)
		left -= w.replicas * w.millicores
	}
	return s
}

// render returns the configuration, whose last step is a job with an image of that version.
func (s fullStack) render(job string) files {
	text, all := "berth { stack = \"full\" }\n", make([]string, len(s))
	for i, w := range s {
		all[i] = fmt.Sprintf("deployment.w%d", i)
		text += fmt.Sprintf("deployment \"w%d\" {\nreplicas = %d\n%spod {\ncontainer \"main\" {\nimage = \"app:%s\"\nresources { cpu = \"%dm\" }\nreadiness {\ntcp { port = 80 }\n}\n}\n}\n}\n",
			i, w.replicas, w.budget, w.version, w.millicores)
	}
	text += fmt.Sprintf("job \"smoke\" {\ndepends_on = [%s]\npod {\ncontainer \"main\" { image = \"app:%s\" }\n}\n}\n", strings.Join(all, ", "), job)
	return files{"main.hcl": text}
}

// failFullRelease applies such a stack, and then a release that fails in its last step or in one of its workloads.
func (a actor) failFullRelease() {
	s := newFullStack(a.dice)
	first := a.planFiles("berth apply", "full", s.render("1"), "")
	if first == nil || first.plan.Forecast.Outcome != "healthy" || !a.commit(first) {
		return
	}
	changed := a.Perm(len(s))[:3]
	for _, i := range changed {
		s[i].version = "2"
		if a.percent(25) {
			s[i].millicores = oneOf(a.dice, 250, 500, 750, 1000)
		}
	}
	if a.percent(30) {
		s[changed[0]].version = brokenVersion
	}
	a.commit(a.planFiles("berth apply", "full", s.render(brokenVersion), ""))
	a.finish()
}

func runFullStack(m *masters, seed uint64) *world {
	d := newDice(seed, 0, 1)
	w := newWorld(m, (seed%(1<<20)+1)<<16, d)
	actor{world: w, dice: d, waits: true, allowsUnplaced: true}.failFullRelease()
	return w
}

// These reverts fit in their forecasts, but run out of room when their small pods start faster than the large ones.
func TestRevertsThatDependOnTiming(t *testing.T) {
	m := newMasters(t)
	for _, seed := range []uint64{902313408295, 902313408549, 821357616475, 551496223919, 536289885380, 232082110097, 334418533890, 184192202417} {
		if w := runFullStack(m, seed); w.failure != nil {
			t.Error(w.report())
		}
	}
}

// These releases lower the requests of a deployment. Their reverts fit only if the smaller pods stop in the right order.
func TestRevertsToLargerPods(t *testing.T) {
	m := newMasters(t)
	for _, seed := range []uint64{916464783627, 916464784011} {
		if w := runFullStack(m, seed); w.failure != nil {
			t.Error(w.report())
		}
	}
}

// In its forecast, a pod of this release is unplaceable for almost its whole patience, and then waits for a pod to end.
func TestReleaseThatIsSlowerThanItsForecast(t *testing.T) {
	if w := runFullStack(newMasters(t), 683041086620); w.failure != nil {
		t.Error(w.report())
	}
}

// wrongRevertWarnings is how many reverts of the standard seeds succeed against their forecast.
const wrongRevertWarnings = 0

// TestFullStacks runs failing releases of nearly full stacks, which the other scenarios seldom have.
//
//tier:long
func TestFullStacks(t *testing.T) {
	m, total := newMasters(t), counts{}
	for seed := range seeds.Each(t, 200) {
		w := runFullStack(m, seed)
		if w.failure != nil && *shrinks {
			t.Fatal(w.report())
		} else if w.failure != nil {
			t.Errorf("Seed %d fails: %s: %s", seed, w.failure.invariant, w.failure.detail)
		}
		for name, n := range w.counts {
			total[name] += n
		}
	}
	t.Log(total)
	reverts, warned := total["revert on a healthy cluster"], total["revert expected to fail"]
	if seeds.Standard() && (total["revert allowed to stop pods"] == 0 || 4*warned > reverts) {
		t.Error("some plans must let their reverts stop pods, and at most a quarter may expect them to fail")
	}
	// "Revert would fail" is wrong for fewer than one revert in a hundred. Fresh seeds get a margin for chance.
	wrong, tolerated := total["revert expected to fail is healthy"], 4+reverts/40
	if seeds.Standard() {
		tolerated = wrongRevertWarnings
	}
	if wrong > tolerated {
		t.Errorf("%d of %d reverts have succeeded although their plans said that they would fail; at most %d may", wrong, reverts, tolerated)
	}
}
