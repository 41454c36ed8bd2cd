package simulation

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/clustertest/seeds"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
)

// snapshotVolume requests a snapshot of one of the volumes that have data.
func (a actor) snapshotVolume() bool {
	volumes := slices.Collect(state.All[*object.PersistentVolume](a.state(), object.KindVolume))
	volumes = slices.DeleteFunc(volumes, func(x *object.PersistentVolume) bool { return x.Spec.Node == "" || x.Destroyed() })
	if len(volumes) == 0 {
		return false
	}
	x := oneOf(a.dice, volumes...).Clone().(*object.PersistentVolume)
	x.Spec.Task = &object.VolumeTask{Do: object.VolumeSnapshot, Snapshot: "chore", AllowOutage: a.percent(15)}
	a.atRest = false
	if a.release != nil {
		a.release.disturbed = true
	}
	return a.command(fmt.Sprintf("berth volume snapshot %s --allow-outage=%t", x.Ref(), x.Spec.Task.AllowOutage), a.masters.put(x))
}

// snapshotVolumes takes two snapshots at once, in half of the cases just after the failure of a node.
func (a actor) snapshotVolumes() {
	if a.percent(50) && a.loseNode() {
		a.pass(time.Second)
	}
	for range 2 {
		if a.snapshotVolume() {
			a.counts["volume snapshot"]++
		}
	}
	a.pass(15 * time.Second)
}

const (
	quorumText = `
berth { stack = "quorum" }
stateful_set "db" {
  replicas = %d
  start    = "together"
  %s
  pod {
    spread {
      over   = "node"
      weight = 1000
    }
    container "main" {
      image = "db:%d"
      resources { cpu = "1500m" }
      mount "data" { path = "/data" }
    }
    volume "data" {
      %s
    }
  }
}
`
	urgentText = `
berth { stack = "urgent" }
deployment "urgent" {
  replicas = 2
  pod {
    priority = 100
    preempt  = true
    container "main" {
      image = "urgent:1"
      resources { cpu = "3" }
    }
  }
}
`
)

// doChores creates a set that needs a majority, and begins routine work on it at about the time when a node fails.
func (a actor) doChores() {
	replicas := oneOf(a.dice, 3, 3, 5)
	budget := oneOf(a.dice, "", "", "disruption_budget { max_unavailable = 1 }")
	apply := func(stack, text string) bool {
		return a.commit(a.planFiles("berth -C "+stack+" apply", stack, files{"main.hcl": text}, ""))
	}
	operate := func(name string, kind object.Kind, on, to string) bool {
		o := &object.Operation{Name: name, On: []object.Ref{{Kind: kind, Namespace: object.DefaultNamespace, Name: on}}, To: to}
		return a.commit(a.plan(fmt.Sprint("berth plan ", name, " ", on, " ", to), fixed(plan.Request{Operation: o})))
	}
	move := func(actor) bool {
		return operate(object.OperationMove, object.KindVolume, fmt.Sprintf("db-%d-data", a.IntN(replicas)), oneOf(a.dice, nodeNames...))
	}
	restart := func(actor) bool { return operate(object.OperationRestart, object.KindStatefulSet, "db", "") }

	volume := `size = "1Gi"`
	chores := []action{{"snapshot", 3, actor.snapshotVolume}, {"backup", 2, actor.runBackup}, {"move", 2, move}}
	if a.percent(35) { // only members without data on their nodes are preempted or drained
		volume = "empty_dir {}"
		chores = []action{{"drain", 2, actor.drain}, {"preemption", 4, func(actor) bool { return apply("urgent", urgentText) }}}
	}
	version := 0
	update := func(actor) bool {
		version++
		return apply("quorum", fmt.Sprintf(quorumText, replicas, budget, version, volume))
	}
	chores = append(chores, action{"update", 2, update}, action{"restart", 1, restart})

	if !update(a) {
		a.require("the set starts", fmt.Errorf("its apply is refused"))
	}
	a.rest()
	failsBefore := oneOf(a.dice, 0, 0, 0, 1, 2)
	for i := range 2 {
		if i == failsBefore {
			a.pass(oneOf(a.dice, 0, time.Second, 5*time.Second))
			a.loseNode()
			a.pass(oneOf(a.dice, time.Second, time.Second, 10*time.Second, time.Minute))
		}
		if chore := weighted(a.dice, chores, func(x action) int { return x.weight }); chore.do(a) {
			a.counts[chore.name]++
		}
		if a.release != nil {
			a.release.disturbed = true // by the node, or by the other chore
		}
	}
	a.pass(2 * time.Minute)
	a.returnNode()
	a.finish()
}

// TestChores concentrates on a moment that few seeds of TestSimulation reach.
//
//tier:long
func TestChores(t *testing.T) {
	m, total := newMasters(t), counts{}
	for seed := range seeds.Each(t, 100) {
		d := newDice(seed, 0, 1)
		w := newWorld(m, mix(seed, 1)>>32<<16, d)
		actor{world: w, dice: d, allowsUnplaced: true}.doChores()
		if w.failure != nil {
			t.Fatalf("seed %d: %s", seed, w.report())
		}
		for name, n := range w.counts {
			total[name] += n
		}
	}
	for _, name := range []string{"update", "restart", "snapshot", "backup", "move", "drain", "pod preempted", "stop held back"} {
		if seeds.Standard() && total[name] == 0 {
			t.Errorf("%q never happened", name)
		}
	}
}

// The member on the dead node is already stopping, so none of the ready pods shows that the set is degraded.
func TestPreemptionAfterTheDrainOfADeadNode(t *testing.T) {
	d := newDice(0, 0, 1)
	a := actor{world: newWorld(newMasters(t), 1<<16, d), dice: d, allowsUnplaced: true}
	a.commit(a.planFiles("apply", "quorum", files{"main.hcl": fmt.Sprintf(quorumText, 5, "", 1, "empty_dir {}")}, ""))
	a.rest()
	dead := a.nodes[2]
	dead.disconnect(a.now, false)
	drain := &object.Operation{Name: object.OperationDrain, On: []object.Ref{dead.ref()}}
	drained := a.commit(a.plan("drain", fixed(plan.Request{Operation: drain})))
	applied := a.commit(a.planFiles("apply", "urgent", files{"main.hcl": urgentText}, ""))
	a.pass(time.Minute)
	if a.failure != nil {
		t.Fatal(a.report())
	}
	if !drained || !applied {
		t.Fatal("a plan was refused: ", a.steps)
	}
}
