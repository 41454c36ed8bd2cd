package simulation

import (
	"fmt"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/cluster/timing"
	"github.com/berthdev/berth/planner"
)

// lag makes a machine follow a master that is behind. Its heartbeats reach the leader, but it sees no changes.
func (m *machine) lag(now time.Time, d time.Duration) {
	m.lagsSince = now
	m.lagsUntil = now.Add(d)
	m.changed = true
}

func (m *machine) lags(now time.Time) bool { return now.Before(m.lagsUntil) }

// ownCondition returns the condition that a connected machine reports.
func (m *machine) ownCondition(now time.Time) object.NodeCondition {
	if !m.lags(now) {
		return object.NodeReady
	}
	stale := m.lagsSince.Add(timing.StaleView)
	m.wakeAt(stale, now)
	m.wakeAt(m.lagsUntil, now)
	if now.Before(stale) {
		return object.NodeReady
	}
	return object.NodeNotReady
}

// respread does what the leader does after the return of a node, and reports whether pods move.
func (w *world) respread() bool {
	c := planner.Respread(w.state(), w.now)
	if c.Empty() {
		return false
	}
	w.counts["pods spread again"]++
	if w.watch != nil {
		w.watch.disturbed = true // by the return of the node
	}
	return w.write(c) == nil
}

// originalsStopLast holds for the writes of the controllers that handle lost nodes. They stop a pod that still works on
// a silent machine only if its set has enough others that are ready, or that are lost but not stopped.
func (w *world) originalsStopLast(v *state.Snapshot, x write) error {
	if name := x.controller.Name(); name != "node" && name != "replica_set" {
		return nil
	}
	stopped := map[object.Ref]int{}
	for _, c := range x.changes.Changes {
		p, ok := c.Object.Object.(*object.Pod)
		if !ok || !p.Spec.Stop || c.Part == object.PartStatus || !w.worksUnseen(v, p) {
			continue
		}
		set, ok := state.Find[*object.ReplicaSet](v, p.Owner)
		if !ok {
			continue
		}
		stopped[p.Owner]++
		left := -stopped[p.Owner]
		for q := range v.PodsOf(p.Owner) {
			if !q.Spec.Stop && (q.Status.Ready || q.Status.Phase == object.PodLost || q.Name == p.Name) {
				left++
			}
		}
		if left < set.Spec.Replicas {
			return fmt.Errorf("%s is stopped (%s), which leaves %d of %d pods", p.Ref(), p.Spec.StopWhy, left, set.Spec.Replicas)
		}
		w.counts["original replaced"]++
	}
	return nil
}

// worksUnseen reports whether a pod works on a node that the masters have lost. A volume's only writer does not count,
// because it has to stop before its replacement starts.
func (w *world) worksUnseen(v *state.Snapshot, p *object.Pod) bool {
	n, ok := state.Find[*object.Node](v, object.Ref{Kind: object.KindNode, Name: p.Spec.Node})
	if !ok || n.Status.Condition != object.NodeLost || len(p.Writers()) > 0 {
		return false
	}
	m := w.nodes[slices.Index(nodeNames, n.Name)]
	return slices.ContainsFunc(m.processes, func(x *process) bool {
		return x.pod == p.Ref() && x.created == p.Created && x.works(w.now) && !m.hasCutOff(x, w.now)
	})
}

func (p *process) works(now time.Time) bool {
	return !p.stopped && !p.broken && !p.locked && p.alive(now) && !now.Before(p.ready)
}

// The site is a stack that is added to the cluster at the end of a scenario.
const (
	siteStack = "site"
	sitePods  = 3
	siteText  = `
berth {
  stack     = "site"
  namespace = "site"
}
namespace "site" {}
deployment "web" {
  replicas = 3
  pod {
    spread {
      over   = "node"
      weight = 1000
    }
    container "main" { image = "site:%d" }
  }
}
`
)

func (a actor) releaseSite(version int) bool {
	return a.commit(a.planFiles("berth -C site apply", siteStack, files{"main.hcl": fmt.Sprintf(siteText, version)}, ""))
}

// siteProcesses counts the working processes of the site on each machine, whether or not the masters know of them.
func (w *world) siteProcesses() (byMachine []int, total int) {
	for _, m := range w.nodes {
		n := 0
		for _, x := range m.processes {
			if x.pod.Namespace == siteStack && x.works(w.now) {
				n++
			}
		}
		byMachine = append(byMachine, n)
		total += n
	}
	return byMachine, total
}

// passWithSite lets time pass, in which the site must keep all of its processes.
func (w *world) passWithSite(d time.Duration) {
	end := w.now.Add(d)
	w.work()
	for more := true; more; more = w.advance(end) {
		if byMachine, total := w.siteProcesses(); total < sitePods {
			w.require("a partial failure costs a site no process", fmt.Errorf("the machines run %v", byMachine))
		}
	}
	w.now = end
}

// survivePartialFailure lets machines lag behind the masters or lose contact with them, often during a release, and
// brings them back one after another. No machine loses power.
func (a actor) survivePartialFailure() {
	if !a.releaseSite(1) {
		return
	}
	a.rest()
	before, total := a.siteProcesses()
	if total < sitePods || slices.Max(before) > 1 {
		return // drains or taints keep it from some machines
	}
	version := 1
	a.waits = false
	if a.percent(60) && a.releaseSite(2) {
		version = 2
		a.release.disturbed = true
		a.passWithSite(oneOf(a.dice, 0, time.Second, 3*time.Second))
	}

	length := oneOf(a.dice, timing.MasterSilence, 25*time.Second, 40*time.Second, 90*time.Second)
	a.failPartially(length)
	a.passWithSite(length)
	for a.returnNode() {
		a.passWithSite(oneOf(a.dice, 0, 2*time.Second, 10*time.Second))
	}
	a.passWithSite(10 * time.Minute)
	a.atRest = false
	a.rest()

	if after, _ := a.siteProcesses(); !slices.Equal(before, after) {
		a.require("pods end up spread", fmt.Errorf("the machines run %v", after))
	}
	images := a.imagesOf(func(r object.Ref) bool { return r.Namespace == siteStack })
	if images[fmt.Sprint("site:", version)] != sitePods && !a.profile.slow { // slow pods may miss the deadline
		a.require("a partial failure fails no release", fmt.Errorf("the machines run %v", images))
	}
}

func (a actor) failPartially(length time.Duration) {
	fault, m := oneOf(a.dice, partialFailures...), a.machine()
	switch fault {
	case "lagging master":
		m.lag(a.now, length)
	case "one node cut off":
		m.disconnect(a.now, true)
	case "all nodes cut off":
		for _, each := range a.nodes {
			each.disconnect(a.now, true)
		}
	}
	a.counts[fault]++
	a.logf("%s (%s) for %s", fault, m.name, length)
}

var partialFailures = []string{"lagging master", "one node cut off", "all nodes cut off"}
