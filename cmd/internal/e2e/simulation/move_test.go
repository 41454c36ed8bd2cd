package simulation

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
)

// copyTime is how long the target of a move takes for each step.
const copyTime = 2 * time.Second

// disks is what the copies of volumes contain. Each write of a pod gives its copy a higher number. Copies
// are known by the IDs of their sources.
type disks struct {
	writes   int
	content  map[string]int
	newest   map[string]int // by DataID
	unusable map[string]string
	handed   map[string]int // the epoch in which a copy was handed over
	begun    map[string]time.Time
	faults   map[string]moveFault
}

// moveFault is what goes wrong on the target of a move.
type moveFault int

const (
	noFault moveFault = iota
	fullTarget
	fullInPause
	failsToStart
)

func newDisks() disks {
	return disks{content: map[string]int{}, newest: map[string]int{}, unusable: map[string]string{}, handed: map[string]int{},
		begun: map[string]time.Time{}, faults: map[string]moveFault{}}
}

func (d *disks) write(data, source string) {
	d.writes++
	d.content[source], d.newest[data] = d.writes, d.writes
}

// isNewest returns an error if a copy lacks something that a pod has written.
func (d *disks) isNewest(s *object.VolumeSource) error {
	epoch, handed := d.handed[s.ID]
	switch {
	case d.unusable[s.ID] != "":
		return fmt.Errorf("%s is %s", s.ID, d.unusable[s.ID])
	case handed && s.Epoch <= epoch:
		return fmt.Errorf("%s was handed over in the epoch %d, so its node refuses pods of the epoch %d", s.ID, epoch, s.Epoch)
	case d.content[s.ID] != d.newest[s.DataID()]:
		return fmt.Errorf("%s has the write %d, and the last one was %d", s.ID, d.content[s.ID], d.newest[s.DataID()])
	}
	return nil
}

// runCopies lets a machine work on the moves whose target it is.
func (w *world) runCopies(m *machine, c *object.Changeset) {
	d := &w.disks
	for x := range w.state().MovingVolumes() {
		move := x.Spec.Move
		if done, _ := x.Copied(); done || move.Step() == "" || move.To.Node != m.name {
			continue
		}
		to, last := move.To.Source.ID, move.Phase == object.MoveFinishing
		step := to + move.Step()
		if _, ok := d.begun[step]; !ok || w.nodes[slices.Index(nodeNames, move.From.Node)].isSilent() {
			d.begun[step], d.unusable[to] = w.now, "unfinished"
		}
		if last {
			d.handed[x.Spec.Source.ID] = x.Spec.Source.Epoch
			writer := w.nothingWrites(x)
			if writer != nil && x.Spec.Shared && !x.Spec.Source.Remote { // its row can be deleted while it stops; see storage.prepareSending
				d.begun[step] = w.now
			} else {
				w.require("no pod writes a volume during the last copy", writer)
			}
		}
		if end := d.begun[step].Add(copyTime); w.now.Before(end) {
			m.wakeAt(end, w.now)
			continue
		}
		status := x.Status
		status.Copy = &object.VolumeData{Done: move.Step()}
		switch fault := d.faults[to]; {
		case fault == fullTarget, fault == fullInPause && last:
			status.Copy.Trouble = "no space left on device"
			w.noteSurprise()
		case last:
			d.content[to], d.unusable[to] = d.content[x.Spec.Source.ID], ""
			m.keep(move.To.Source)
		}
		if !slices.ContainsFunc(c.Changes, func(y object.Change) bool { return y.Ref == x.Ref() }) {
			c.SetStatus(x, &status)
		}
	}
}

// noteSurprise records a failure that no forecast can know.
func (w *world) noteSurprise() {
	if w.watch != nil {
		w.watch.brokenPods++
	}
}

// failsOnCopy reports whether a pod is meant to prove a copy on which it cannot start.
func (w *world) failsOnCopy(p *object.Pod) bool {
	return !p.IsRun() && slices.ContainsFunc(p.Spec.Volumes, func(v object.PodVolume) bool {
		x, ok := state.Find[*object.PersistentVolume](w.state(), v.Ref(p.Namespace))
		return ok && x.Spec.Move.Switched() && x.Spec.Move.Ready > 0 && w.disks.faults[v.Source.ID] == failsToStart
	})
}

// startsOnNewestData holds whenever a machine starts a pod.
func (w *world) startsOnNewestData(p *object.Pod) error {
	for i := range p.Spec.Volumes {
		source := &p.Spec.Volumes[i].Source
		if err := w.disks.isNewest(source); err != nil {
			return fmt.Errorf("%s starts: %w", p.Ref(), err)
		}
		for _, m := range w.nodes {
			for _, other := range m.processes {
				elsewhere := slices.ContainsFunc(other.writes, func(v writtenVolume) bool { return v.id == source.DataID() && v.source != source.ID })
				if elsewhere && other.alive(w.now) && !m.hasCutOff(other, w.now) {
					return fmt.Errorf("%s starts on %s while %s writes another copy", p.Ref(), source.ID, other.pod)
				}
			}
		}
	}
	return nil
}

// followMoves counts the ends of moves, and wakes their targets.
func (w *world) followMoves(events []state.Event) {
	for i := range events {
		x, _ := events[i].After.(*object.PersistentVolume)
		before, _ := events[i].Before.(*object.PersistentVolume)
		if x == nil || before == nil || x.Spec.Move == nil || !x.Moving() && !before.Moving() {
			continue
		}
		w.lastActive = w.now
		w.nodes[slices.Index(nodeNames, x.Spec.Move.To.Node)].changed = true
		if phase := x.Spec.Move.Phase; !before.Moving() || before.Spec.Move.Phase != phase {
			w.counts["move "+string(phase)]++
		}
		if x.Spec.Class != before.Spec.Class {
			w.counts["class changed"]++
			w.history.reclassed[cmp.Or(x.Spec.Of, x.Ref())] = true
		}
	}
}

// withoutClasses returns a volume or a workload without the classes that moves change.
func withoutClasses(o object.Object) object.Object {
	switch x := o.(type) {
	case *object.PersistentVolume:
		x = x.Clone().(*object.PersistentVolume)
		x.Spec.Class = ""
		return x
	case *object.StatefulSet:
		x = x.Clone().(*object.StatefulSet)
		x.Spec.Pod.Volumes = slices.Clone(x.Spec.Pod.Volumes)
		for i := range x.Spec.Pod.Volumes {
			x.Spec.Pod.Volumes[i].Class = ""
		}
		return x
	}
	return o
}

// isClassOfMove reports whether a controller changes nothing but the class of a moving volume, or its set's.
func isClassOfMove(v *state.Snapshot, before, after object.Object) bool {
	for x := range v.MovingVolumes() {
		if m := x.Spec.Move; m.From.Class != m.To.Class && (x.Ref() == before.Ref() || x.Spec.Of == before.Ref()) {
			return difference(withoutClasses(before), withoutClasses(after)) == ""
		}
	}
	return false
}

// showsClassOf reports whether a plan shows another class for a volume of a set.
func (x *watch) showsClassOf(set object.Ref) bool {
	return slices.ContainsFunc(x.plan.Forecast.Moves, func(m object.MoveForecast) bool {
		volume, ok := state.Find[*object.PersistentVolume](x.before, m.Volume)
		return ok && m.Class != "" && volume.Spec.Of == set
	})
}

// giveUpCopies notes that a machine is destroyed. What pods have written on it since a move's switch is lost with it.
func (w *world) giveUpCopies(m *machine) {
	for x := range w.state().MovingVolumes() {
		if x.OnDisk() == m.name && x.SurvivesNode() {
			w.disks.newest[x.Spec.Source.DataID()] = w.disks.content[x.Spec.Move.From.Source.ID]
		}
	}
}

// noDataIsLost holds at rest.
func (w *world) noDataIsLost() error {
	for x := range state.All[*object.PersistentVolume](w.state(), object.KindVolume) {
		if x.Destroyed() || x.Refilling() || x.Unclaimed() || x.Spec.Move.Halts() {
			continue
		}
		if err := w.disks.isNewest(&x.Spec.Source); err != nil {
			return fmt.Errorf("%s: %w", x.Ref(), err)
		}
	}
	return nil
}

// everyMoveEnds holds at rest: a move has ended, or it has not stopped a pod and names something that only
// people can change. After the switch, only a lost node can hold it up.
func (w *world) everyMoveEnds() error {
	v := w.state()
	for x := range v.MovingVolumes() {
		m := x.Spec.Move
		lost := slices.ContainsFunc(w.nodes, func(n *machine) bool {
			return n.isSilent() && (n.name == m.To.Node || m.To.Source.Remote)
		})
		words := strings.Fields(m.Message)
		switch {
		case m.Switched() && lost:
		case m.Phase == object.MoveStopping && x.Spec.Source.Remote && slices.ContainsFunc(w.nodes, (*machine).isSilent):
		case m.Phase == object.MoveQueued && strings.HasPrefix(m.Message, "waits until the task") && slices.ContainsFunc(v.MountedWith(x), (*object.PersistentVolume).HasTask):
		case m.Phase == object.MoveCopying && strings.HasPrefix(m.Message, "waits until revision") && !newestRevision(v, words[7]).Status.Phase.Final():
		case m.Phase == object.MoveCopying && strings.Contains(m.Message, "stop one at a time") && !isReady(v, x.Namespace, words[2]):
		case m.Phase == object.MoveCopying && strings.Contains(m.Message, "disruption budget") && waitsForBudget(v, x):
		case m.Phase == object.MoveCopying && strings.Contains(m.Message, "no majority") && slices.ContainsFunc(w.nodes, (*machine).isSilent):
		default:
			return fmt.Errorf("the move of %s is still %s: %s", x.Ref(), m.Phase, m.Message)
		}
	}
	return nil
}

func isMoving(v *state.Snapshot) bool { return len(slices.Collect(v.MovingVolumes())) > 0 }

func isReady(v *state.Snapshot, namespace, pod string) bool {
	p, _ := state.Find[*object.Pod](v, object.Ref{Kind: object.KindPod, Namespace: namespace, Name: pod})
	return serves(p) == 1 && !slices.ContainsFunc(p.Spec.Volumes, func(m object.PodVolume) bool {
		x, ok := state.Find[*object.PersistentVolume](v, m.Ref(namespace))
		return ok && x.Spec.Move.Switched()
	})
}

// movesAreAsPlanned holds for a plan that nothing has disturbed.
func movesAreAsPlanned(p *object.Plan, after *state.Snapshot) error {
	if p.Operation != nil && len(p.Forecast.Moves) != len(p.Operation.Moves) {
		return fmt.Errorf("the forecast shows %d of %d moves", len(p.Forecast.Moves), len(p.Operation.Moves))
	}
	for _, f := range p.Forecast.Moves {
		x, ok := state.Find[*object.PersistentVolume](after, f.Volume)
		if !ok {
			return fmt.Errorf("%s does not exist any more", f.Volume)
		}
		if done := x.Spec.Move.Phase == object.MoveDone && x.OnDisk() == f.To; done != (f.Problem == "") {
			return fmt.Errorf("the forecast for %s is %+v, and it is: %s", f.Volume, f, describe(x))
		}
	}
	return nil
}

// moveVolume moves a volume to another class, or to a node that the user or the masters choose.
func (a actor) moveVolume() bool {
	volumes := slices.Collect(state.All[*object.PersistentVolume](a.state(), object.KindVolume))
	volumes = slices.DeleteFunc(volumes, func(x *object.PersistentVolume) bool {
		return x.Moving() || a.state().Immovable(x) != ""
	})
	if len(volumes) == 0 {
		return false
	}
	x := oneOf(a.dice, volumes...)
	o := &object.Operation{Name: object.OperationMove, On: []object.Ref{x.Ref()}}
	if to := oneOf(a.dice, nodeNames...); to != x.Spec.Node {
		o.To = to
	}
	classes := []string{object.DefaultClass}
	for c := range a.state().List(object.KindVolumeClass) {
		classes = append(classes, c.Ref().Name)
	}
	if class := oneOf(a.dice, classes...); class != object.ClassName(x.Spec.Class) {
		if o.Class = class; a.percent(70) {
			o.To = ""
		}
	}
	return a.commitMoves(fmt.Sprintf("berth volume move %s --to %q --class %q", x.Ref(), o.To, o.Class), o)
}

func (a actor) drainWithVolumes() bool {
	m := a.machine()
	return a.commitMoves("berth node drain --move-volumes "+m.name, &object.Operation{Name: object.OperationDrain, On: []object.Ref{m.ref()}, MoveVolumes: true})
}

// commitMoves applies an operation that moves volumes. Some targets fail, and some moves meet another action
// at a random step.
func (a actor) commitMoves(title string, o *object.Operation) bool {
	p := a.plan(title, fixed(plan.Request{Operation: o}))
	if p == nil || len(p.plan.Operation.Moves) == 0 {
		return false
	}
	for _, m := range p.plan.Operation.Moves {
		if a.percent(30) {
			a.disks.faults[m.To.Source.ID] = oneOf(a.dice, fullTarget, fullInPause, failsToStart, failsToStart)
		}
	}
	if a.percent(55) {
		return a.commit(p)
	}
	if a.waits = false; !a.commit(p) {
		return false
	}
	a.atRest = false
	a.pass(time.Duration(a.IntN(18)) * 500 * time.Millisecond)
	move := p.plan.Operation.Moves[0]
	oneOf(a.dice, actor.cancelMove, actor.changeLeader, actor.applyConfig, actor.rollback, actor.runBackup, actor.deletePod, actor.replaceNode,
		func(a actor) bool { return a.cutPower(move.To.Node) },
		func(a actor) bool {
			x, ok := state.Find[*object.PersistentVolume](a.state(), move.Volume)
			return ok && x.Spec.Move != nil && a.cutPower(x.Spec.Move.From.Node)
		})(a)
	return true
}

// cutPower turns a node off for a short or a long time.
func (a actor) cutPower(node string) bool {
	i := slices.Index(nodeNames, node)
	if i < 1 || a.nodes[i].isSilent() {
		return false
	}
	a.nodes[i].disconnect(a.now, false)
	a.logf("node %s loses its power", node)
	a.pass(oneOf(a.dice, 5*time.Second, nodeTimeout+10*time.Second))
	a.nodes[i].reconnect(a.now)
	a.logf("node %s returns", node)
	return true
}

func (a actor) cancelMove() bool {
	for x := range a.state().MovingVolumes() {
		after, move := x.Clone().(*object.PersistentVolume), *x.Spec.Move
		move.Cancel, after.Spec.Move, a.atRest = true, &move, false
		if a.command("berth volume move --cancel "+x.Ref().String(), a.masters.put(after)) {
			a.counts["move cancelled"]++
			return true
		}
	}
	return false
}

const movingStack = `berth { stack = "shop" }
stateful_set "db" {
  pod {
    volume "data" { size = "1Gi" }
    container "main" {
      image = "db:1"
      mount "data" { path = "/data" }
    }
  }
}`

const sharedStack = `berth { stack = "shop" }
volume "files" {
  size   = "1Gi"
  shared = true
}
deployment "web" {
  pod {
    volume "files" { volume = volume.files.name }
    container "main" {
      image = "web:1"
      mount "files" { path = "/files" }
    }
  }
}`

// The pod of a shared volume is replaced while its unreachable node may still run it on the copy.
func TestSharedVolumeStaysOnATargetThatWasCutOff(t *testing.T) {
	d := newDice(1, 1, 1)
	a := actor{world: newWorld(newMasters(t), 1<<16, d), dice: d}
	ref := object.Ref{Kind: object.KindVolume, Namespace: object.DefaultNamespace, Name: "files"}
	volume := func() *object.PersistentVolume {
		x, _ := state.Find[*object.PersistentVolume](a.state(), ref)
		return x
	}
	a.commit(a.planFiles("berth apply", "shop", files{"main.hcl": sharedStack}, ""))
	a.comeToRest()
	target := a.nodes[(slices.Index(nodeNames, volume().Spec.Node)+1)%len(a.nodes)]
	a.commit(a.plan("berth volume move", fixed(plan.Request{Operation: &object.Operation{Name: object.OperationMove, On: []object.Ref{ref}, To: target.name}})))
	for n := 0; target.writerOf(volume(), a.now) == nil && n < 1000; n++ {
		if !a.round() {
			a.now = a.now.Add(100 * time.Millisecond)
		}
	}
	target.disconnect(a.now, true)
	a.pass(time.Hour)
	target.reconnect(a.now)
	a.atRest = false
	if a.rest(); a.failure != nil || volume().Spec.Move.Phase != object.MoveDone {
		t.Errorf("the volume is: %s\n%s", describe(volume()), a.report())
	}
}

// The invariants have to hold, and the pod has to run in the end, whatever fails in whichever phase of a move.
func TestMovesSurviveFailures(t *testing.T) {
	m, index := newMasters(t), uint64(0)
	ref := object.Ref{Kind: object.KindVolume, Namespace: object.DefaultNamespace, Name: "db-0-data"}
	outage := func(node int, d time.Duration) func(actor) {
		return func(a actor) {
			a.nodes[node].disconnect(a.now, false)
			a.pass(d)
			a.nodes[node].reconnect(a.now)
		}
	}
	for name, fail := range map[string]func(actor){
		"short power cut of the source": outage(1, 5*time.Second),
		"long power cut of the source":  outage(1, time.Hour),
		"short power cut of the target": outage(2, 5*time.Second),
		"long power cut of the target":  outage(2, time.Hour),
		"destroyed target":              func(a actor) { a.replace(a.nodes[2]) },
		"leader change":                 func(a actor) { a.changeLeader() },
		"cancel":                        func(a actor) { a.cancelMove() },
	} {
		for _, phase := range []object.MovePhase{object.MoveQueued, object.MoveCopying, object.MoveStopping, object.MoveFinishing, object.MoveStarting, object.MoveReturning} {
			index += 1 << 16
			d := newDice(1, 1, 1)
			a := actor{world: newWorld(m, index, d), dice: d}
			volume := func() *object.PersistentVolume {
				x, _ := state.Find[*object.PersistentVolume](a.state(), ref)
				return x
			}
			move := func(to string) {
				a.commit(a.plan("berth volume move", fixed(plan.Request{Operation: &object.Operation{Name: object.OperationMove, On: []object.Ref{ref}, To: to}})))
			}
			a.commit(a.planFiles("berth apply", "shop", files{"main.hcl": movingStack}, ""))
			a.comeToRest()
			move("n2")
			a.comeToRest()
			move("n3")
			if phase == object.MoveReturning {
				a.disks.faults[volume().Spec.Move.To.Source.ID] = failsToStart
			}
			for n := 0; volume().Spec.Move.Phase != phase && n < 1000; n++ {
				if !a.round() {
					a.now = a.now.Add(100 * time.Millisecond)
				}
			}
			if volume().Spec.Move.Phase != phase {
				t.Fatalf("the move has not reached the phase %s: %s", phase, describe(volume()))
			}
			fail(a)
			a.atRest = false
			a.rest()
			if volume().Moving() || !isReady(a.state(), ref.Namespace, "db-0") || volume().Spec.Source.Origin == "" {
				a.require("the move has ended, and the pod runs on its data", fmt.Errorf("the volume is: %s", describe(volume())))
			}
			if a.failure != nil {
				t.Errorf("%s in the phase %s:\n%s", name, phase, a.report())
			}
		}
	}
}

func TestUnfitTargetsAreRefused(t *testing.T) {
	m, index := newMasters(t), uint64(0)
	ref := object.Ref{Kind: object.KindVolume, Namespace: object.DefaultNamespace, Name: "db-0-data"}
	for want, change := range map[string]func(*object.NodeStatus){
		"it has 512Mi left for volumes": func(s *object.NodeStatus) { s.Room = map[string]object.Bytes{object.DefaultClass: 512 << 20} },
		"older release":                 func(s *object.NodeStatus) { s.Attributes = map[string]string{object.FormatAttribute: "2"} },
		"memory":                        func(s *object.NodeStatus) { s.Memory = 1 << 20 },
	} {
		index += 1 << 16
		d := newDice(1, 1, 1)
		a := actor{world: newWorld(m, index, d), dice: d}
		stack := strings.Replace(movingStack, "mount", "resources { memory = \"1Gi\" }\nmount", 1)
		a.commit(a.planFiles("berth apply", "shop", files{"main.hcl": stack}, ""))
		a.comeToRest()
		request := fixed(plan.Request{Operation: &object.Operation{Name: object.OperationMove, On: []object.Ref{ref}, To: "n3"}})
		saved, err := a.propose("berth plan move", request)
		if err != nil {
			t.Fatal(err)
		}
		n, _ := state.Find[*object.Node](a.state(), a.nodes[2].ref())
		status, c := n.Status, object.Changeset{Author: "node/n3"}
		change(&status)
		if c.SetStatus(n, &status); a.write(c) != nil {
			t.Fatal("the node cannot report")
		}
		if _, err := a.propose("berth plan move", request); !object.IsCode(err, object.CodeUnplaceable) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: the plan has the error %v", want, err)
		}
		if _, err := m.apply(&saved.apply); !object.IsCode(err, object.CodeStale) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: the saved plan has the error %v", want, err)
		}
	}
}
