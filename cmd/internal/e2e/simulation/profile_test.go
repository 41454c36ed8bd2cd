package simulation

import (
	"fmt"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// profile is the kind of cluster and of team that a scenario has.
type profile struct {
	full        bool // every pod requests memory, and another team keeps the nodes nearly full
	slow        bool // pods take 45 seconds to start, and the jobs of applies take minutes
	reviewed    bool // plans wait for a review, and are outdated when they are applied
	application bool // a further team releases an application whose parts depend on each other
}

const (
	slowStart = 45 * time.Second
	slowRun   = 150 * time.Second
)

func (w *world) drawProfile(d dice) {
	w.profile = profile{full: d.percent(45), slow: d.percent(25), reviewed: d.percent(40), application: d.percent(35)}
	w.logf("the profile is %+v", w.profile)
	w.project.full = w.profile.full
	if w.profile.slow {
		w.slowDown()
	}
	if w.profile.application {
		w.application = newApplication(d)
		w.application.full = w.profile.full
	}
	for _, m := range w.nodes {
		m.pullTime = oneOf(d, pullTimes...)
	}
}

func (w *world) slowDown() {
	w.profile.slow = true
	for _, m := range w.nodes {
		m.startTime = slowStart
	}
}

// runTimeOf returns how long a pod takes that runs to its end.
func (w *world) runTimeOf(p *object.Pod) time.Duration {
	if object.IsOneOff(p) {
		return oneOffTime
	}
	if job, ok := state.Find[*object.Job](w.state(), p.Owner); ok && w.profile.slow && job.Spec.ByApply() && (job.Spec.Timeout == 0 || job.Spec.Timeout.D() > slowRun) {
		return slowRun
	} else if ok && w.profile.slow && job.Spec.ByApply() && job.Status.Took.D() >= slowRun && w.watch != nil && w.watch.plan.Forecast.Outcome == "failed" {
		w.watch.disturbed = true // no forecast can know that the job has become faster along with its new timeout
	}
	return runTime
}

// review lets something else happen between a plan and its apply. Mostly, another team takes or frees room.
func (a actor) review() {
	if a.waits = true; a.percent(30) {
		a.releaseBystander()
	} else {
		a.fillNodes(oneOf(a.dice, 0, 1, 20))
	}
	a.rest()
}

// fillNodes gives another team so many pods that the nodes have room for only a few more.
func (a actor) fillNodes(spare int) {
	const size = 2 << 30
	pods := a.state().UsageIn("batch").Pods - spare
	for n := range state.All[*object.Node](a.state(), object.KindNode) {
		if n.Status.Condition == object.NodeReady && !n.Spec.Drain {
			pods += int((n.Status.Memory - a.state().UsageOf(n.Name).Memory) / size)
		}
	}
	pod := func(version int) string {
		return fmt.Sprintf("pod {\ncontainer \"main\" {\nimage = \"worker:%d\"\nresources { memory = \"2Gi\" }\n}\n}\n", version)
	}
	text := fmt.Sprintf("berth {\nstack = \"batch\"\nnamespace = \"batch\"\n}\ndeployment \"worker\" {\nreplicas = %d\n%s}\n", max(0, pods), pod(1))
	if pods > 1 && a.percent(50) { // its pods need the same room first
		text += fmt.Sprintf("job \"import\" {\nreplicas = 2\n%s}\n", pod(a.id))
	}
	a.commit(a.planFiles("berth -C batch apply", "batch", files{"main.hcl": text}, ""))
}
