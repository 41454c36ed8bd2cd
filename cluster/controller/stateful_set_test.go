package controller

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/controller/internal/health"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// db returns a stateful set of the name with a volume for each member.
func db(image string, replicas int, change ...func(*object.StatefulSet)) *object.StatefulSet {
	s := &object.StatefulSet{Meta: object.Meta{Kind: object.KindStatefulSet, Namespace: "default", Name: "db", Stack: "shop"}}
	object.SetDefaults(&s.Spec)
	s.Spec.Replicas, s.Spec.Pod, s.Spec.Update.ProgressDeadline = replicas, template(image), object.Duration(2*time.Minute)
	s.Spec.Pod.Containers[0].Mounts = []object.Mount{{Volume: "data", Path: "/data"}}
	s.Spec.Pod.Volumes = []object.Volume{{Name: "data", Size: 1 << 30}}
	for _, f := range change {
		f(s)
	}
	return s
}

func (w *world) set() *object.StatefulSet {
	s, ok := state.Find[*object.StatefulSet](w.view(), ref(object.KindStatefulSet, "db"))
	if !ok {
		w.t.Fatalf("there is no set:\n%s", w.dump())
	}
	return s
}

// members returns the members of the set with what they run and where, ordered by number: "0
// ok:1 n1". Those that are not ready have a "!" behind them.
func (w *world) members() string {
	var out []string
	for p := range w.view().PodsOf(ref(object.KindStatefulSet, "db")) {
		text := fmt.Sprintf("%d %s %s", p.Spec.Ordinal, w.view().Template(p).Containers[0].Image, p.Spec.Node)
		if !health.Live(p) || !p.Status.Ready {
			text += "!"
		}
		out = append(out, text)
	}
	slices.Sort(out)
	return strings.Join(out, ", ")
}

// waitForMembers waits until the members are these.
func (w *world) waitForMembers(members string) {
	w.t.Helper()
	end := w.now.Add(20 * time.Minute)
	for w.runUntilIdle(); w.members() != members; {
		next := w.runUntilIdle()
		if w.members() == members {
			return
		}
		if next.IsZero() || next.After(end) {
			w.t.Fatalf("members are %s, want %s:\n%s", w.members(), members, w.dump())
		}
		w.now = next
	}
}

// assertMembersStay fails if the members are others at any time in a while.
func (w *world) assertMembersStay(members string, d time.Duration) {
	w.t.Helper()
	w.passTime(d)
	if w.members() != members {
		w.t.Fatalf("members are %s, want %s:\n%s", w.members(), members, w.dump())
	}
}

// recordMembers notes the order in which members come to be.
func (w *world) recordMembers(order *[]string) {
	seen := map[string]bool{}
	w.watch = func(v *state.Snapshot) {
		for p := range v.PodsOf(ref(object.KindStatefulSet, "db")) {
			if id := fmt.Sprint(p.Name, p.Created); !seen[id] {
				seen[id] = true
				all := true
				for q := range v.PodsOf(ref(object.KindStatefulSet, "db")) {
					all = all && (q.Spec.Ordinal >= p.Spec.Ordinal || q.Status.Ready)
				}
				text := fmt.Sprint(p.Spec.Ordinal)
				if !all {
					text += " early"
				}
				*order = append(*order, text)
			}
		}
	}
}

const three = "0 ok:1 n1, 1 ok:1 n2, 2 ok:1 n3"

// startedSet returns a world with a healthy set of three members, each on a node of its own.
func startedSet(t *testing.T, change ...func(*object.StatefulSet)) *world {
	t.Helper()
	w := newWorld(t, 3)
	w.waitForPhase(w.commit(one(db("ok:1", 3, change...))), object.RevisionHealthy)
	w.waitForMembers(three)
	w.passTime(time.Minute)
	return w
}

func TestSetStartsInOrderOnlyAtFirst(t *testing.T) {
	w := newWorld(t, 3)
	var order []string
	w.recordMembers(&order)
	w.waitForPhase(w.commit(one(db("ok:1", 3))), object.RevisionHealthy)
	if got := strings.Join(order, ", "); got != "0, 1, 2" {
		t.Errorf("members came as %s", got)
	}
	w.passTime(time.Minute)
	order = nil
	for _, n := range []string{"n1", "n2", "n3"} { // the power fails, and all machines begin again
		w.setNodeLost(n, true)
	}
	w.passTime(time.Minute)
	for _, n := range []string{"n1", "n2", "n3"} {
		w.setNodeLost(n, false)
	}
	w.waitForMembers(three)
	if len(order) != 0 {
		t.Errorf("members were made again: %v", order)
	}
	var c object.Changeset
	for p := range w.view().PodsOf(ref(object.KindStatefulSet, "db")) { // their containers are gone, too
		after := p.Clone().(*object.Pod)
		after.Status = object.PodStatus{Phase: object.PodStopped, Since: w.now}
		c.UpdateStatus(p, after)
	}
	w.runs = map[object.Ref]*run{}
	w.apply(c)
	w.reconcile()
	w.waitForMembers(three)
	if got := strings.Join(order, ", "); got != "0, 1 early, 2 early" {
		t.Errorf("after a power cut members came as %s", got)
	}
}

func TestSetStartsTogether(t *testing.T) {
	w := newWorld(t, 3)
	var order []string
	w.recordMembers(&order)
	w.waitForPhase(w.commit(one(db("ok:1", 3, func(s *object.StatefulSet) { s.Spec.Start = "together" }))), object.RevisionHealthy)
	if got := strings.Join(order, ", "); got != "0, 1 early, 2 early" {
		t.Errorf("members came as %s", got)
	}
}

func TestOverloadedSetIsScaledUp(t *testing.T) {
	w := startedSet(t)
	w.busy = w.now
	w.waitForMembers("0 ok:1 n1!, 1 ok:1 n2!, 2 ok:1 n3!")
	w.waitForPhase(w.commit(one(db("ok:1", 5))), object.RevisionHealthy)
	w.waitForMembers("0 ok:1 n1!, 1 ok:1 n2!, 2 ok:1 n3!, 3 ok:1 n1, 4 ok:1 n2")
}

func TestSetRollsTheHighestFirst(t *testing.T) {
	w := startedSet(t)
	var order []string
	w.recordMembers(&order)
	before, least := w.watch, 3
	w.watch = func(v *state.Snapshot) {
		before(v)
		ready := 0
		for p := range v.PodsOf(ref(object.KindStatefulSet, "db")) {
			if health.Live(p) && p.Status.Ready {
				ready++
			}
		}
		least = min(least, ready)
	}
	order = nil
	w.waitForPhase(w.commit(one(db("ok:2", 3))), object.RevisionHealthy)
	w.waitForMembers("0 ok:2 n1, 1 ok:2 n2, 2 ok:2 n3")
	if got := strings.Join(order[len(order)-3:], ", "); got != "2, 1, 0" || least != 2 {
		t.Errorf("members rolled as %s, and %d were ready at least", got, least)
	}
}

// A version that does not work is put back or corrected although its member is in the way.
func TestSetIsNeverBlockedByAMember(t *testing.T) {
	for _, bad := range []string{"crash:2", "never:2", "missing:2"} {
		t.Run(bad, func(t *testing.T) {
			w := startedSet(t)
			n := w.commit(one(db(bad, 3)))
			w.waitForPhase(n, object.RevisionReverted)
			w.waitForMembers(three)
		})
		t.Run(bad+" corrected", func(t *testing.T) {
			w := startedSet(t)
			w.commit(one(db(bad, 3, func(s *object.StatefulSet) { s.Spec.Update.OnFailure = "pause" })))
			w.passTime(15 * time.Minute)
			if got := w.members(); !strings.HasPrefix(got, "0 ok:1 n1, 1 ok:1 n2, 2 "+bad) {
				t.Fatalf("more than one member has the broken version: %s", got)
			}
			w.waitForPhase(w.commit(one(db("ok:3", 3))), object.RevisionHealthy)
			w.waitForMembers("0 ok:3 n1, 1 ok:3 n2, 2 ok:3 n3")
		})
		t.Run(bad+" at first", func(t *testing.T) { // no version has ever worked
			w := newWorld(t, 3)
			w.commit(one(db(bad, 3, func(s *object.StatefulSet) { s.Spec.Update.OnFailure = "pause" })))
			w.passTime(15 * time.Minute)
			w.waitForPhase(w.commit(one(db("ok:1", 3))), object.RevisionHealthy)
			w.waitForMembers(three)
		})
	}
}

func canary(members int) func(*object.StatefulSet) {
	return func(s *object.StatefulSet) {
		s.Spec.Update.Steps = []object.MemberStep{{Name: "canary", Members: members, Manual: true}}
	}
}

func TestSetPausesAtItsCanary(t *testing.T) {
	for members, want := range map[int]string{1: "0 ok:1 n1, 1 ok:1 n2, 2 ok:2 n3", 2: "0 ok:1 n1, 1 ok:2 n2, 2 ok:2 n3", 3: "0 ok:2 n1, 1 ok:2 n2, 2 ok:2 n3"} {
		w := startedSet(t)
		n := w.commit(one(db("ok:2", 3, canary(members))))
		w.waitForMembers(want)
		w.assertMembersStay(want, time.Hour)
		if members == 3 { // there is nothing left to pause before
			w.waitForPhase(n, object.RevisionHealthy)
			continue
		}
		if c := w.set().Status.Rollout.Canary; c == nil || !c.Waits {
			t.Fatalf("it does not wait for a person: %s", w.dump())
		}
		edit(w, ref(object.KindStatefulSet, "db"), func(s *object.StatefulSet) {
			if err := object.Promote(s); err != nil {
				t.Fatal(err)
			}
		})
		w.waitForPhase(n, object.RevisionHealthy)
		w.waitForMembers("0 ok:2 n1, 1 ok:2 n2, 2 ok:2 n3")
	}
}

func TestRecreateWaitsForMembersThatAreScaledAway(t *testing.T) {
	w := startedSet(t)
	w.watch = func(v *state.Snapshot) {
		versions := map[string]bool{}
		for p := range v.PodsOf(ref(object.KindStatefulSet, "db")) {
			if !p.Terminal() {
				versions[p.Annotations[object.AnnotationVersion]] = true
			}
		}
		if len(versions) > 1 {
			t.Fatalf("two versions run at once:\n%s", w.dump())
		}
	}
	n := w.commit(one(db("ok:2", 1, func(s *object.StatefulSet) { s.Spec.Update.Strategy = "recreate" })))
	w.waitForPhase(n, object.RevisionHealthy)
}

func TestSetForgetsAStepThatIsRemoved(t *testing.T) {
	w := startedSet(t)
	w.commit(one(db("ok:2", 3, canary(1))))
	w.passTime(time.Minute)
	w.commit(one(db("ok:2", 3, func(s *object.StatefulSet) { s.Spec.Update.Strategy = "recreate" })))
	w.runUntilIdle()
	if st := w.set().Status.Rollout; st.Phase != object.RolloutProgressing || st.Canary != nil {
		t.Fatalf("the rollout is %s at %+v", st.Phase, st.Canary)
	}
}

// A member that ends while the rollout has not reached it comes back as it was, though nothing
// but the set knows that template any more.
func TestSetKeepsTheVersionOfAMemberDuringAPause(t *testing.T) {
	for _, which := range []string{"a step", "a person"} {
		t.Run(which, func(t *testing.T) {
			w := startedSet(t)
			w.commit(one(db("ok:2", 3, canary(2))))
			w.waitForMembers("0 ok:1 n1, 1 ok:2 n2, 2 ok:2 n3")
			if which == "a person" {
				edit(w, ref(object.KindStatefulSet, "db"), func(s *object.StatefulSet) { s.Spec.Paused = true })
			}
			p := w.pod("db-0")
			edit(w, p.Ref(), func(p *object.Pod) { p.Spec.Stop = true })
			w.full = true // for longer than garbage is kept
			w.passTime(time.Hour)
			w.full = false
			w.waitForMembers("0 ok:1 n1, 1 ok:2 n2, 2 ok:2 n3")
		})
	}
}

// A configuration that comes while the set is paused waits, and so does the version of a member
// that ends meanwhile.
func TestSetIsPausedBeforeItRolls(t *testing.T) {
	w := startedSet(t)
	edit(w, ref(object.KindStatefulSet, "db"), func(s *object.StatefulSet) { s.Spec.Paused = true })
	w.commit(one(db("ok:2", 3)))
	w.assertMembersStay(three, 30*time.Second)
	edit(w, ref(object.KindPod, "db-1"), func(p *object.Pod) { p.Spec.Stop = true })
	w.assertMembersStay(three, time.Minute)
	edit(w, ref(object.KindStatefulSet, "db"), func(s *object.StatefulSet) { s.Spec.Paused = false })
	w.waitForMembers("0 ok:2 n1, 1 ok:2 n2, 2 ok:2 n3")
}

func TestSetScales(t *testing.T) {
	w := startedSet(t)
	ids := func() (out []string) {
		for x := range w.view().VolumesOf(ref(object.KindStatefulSet, "db")) {
			out = append(out, x.Spec.Source.ID)
		}
		return out
	}
	before := ids()
	w.waitForPhase(w.commit(one(db("ok:1", 1))), object.RevisionHealthy)
	w.waitForMembers("0 ok:1 n1")
	w.passTime(100 * time.Hour)
	if !slices.Equal(ids(), before) {
		t.Fatalf("volumes went with the members: %s", w.dump())
	}
	w.waitForPhase(w.commit(one(db("ok:2", 3))), object.RevisionHealthy)
	w.waitForMembers("0 ok:2 n1, 1 ok:2 n2, 2 ok:2 n3")
	if !slices.Equal(ids(), before) {
		t.Fatalf("members got other volumes: %s", w.dump())
	}
	w.waitForPhase(w.commit(one(db("ok:2", 0))), object.RevisionHealthy)
	w.waitForMembers("")
	w.assertIdle()
}

func TestSetIsTriedAgain(t *testing.T) {
	w := startedSet(t)
	n := w.commit(one(db("crash:2", 3, func(s *object.StatefulSet) { s.Spec.Update.OnFailure = "pause" })))
	w.waitForPhase(n, object.RevisionPaused)
	w.mended = w.now
	edit(w, ref(object.KindStatefulSet, "db"), func(s *object.StatefulSet) {
		if err := object.Retry(s); err != nil {
			t.Fatal(err)
		}
	})
	w.waitForPhase(n, object.RevisionHealthy)
	w.waitForMembers("0 crash:2 n1, 1 crash:2 n2, 2 crash:2 n3")
}

func TestSetIsRecreated(t *testing.T) {
	w := startedSet(t)
	w.watch = func(v *state.Snapshot) {
		images := map[string]bool{}
		for p := range v.PodsOf(ref(object.KindStatefulSet, "db")) {
			images[v.Template(p).Containers[0].Image] = true
		}
		if len(images) > 1 {
			t.Fatalf("two versions run at a time: %s", w.dump())
		}
	}
	w.waitForPhase(w.commit(one(db("ok:2", 3, func(s *object.StatefulSet) { s.Spec.Update.Strategy = "recreate" }))), object.RevisionHealthy)
	w.waitForMembers("0 ok:2 n1, 1 ok:2 n2, 2 ok:2 n3")
}

// A node that is cut off keeps its member. An update waits for it, because the set would lose its majority.
func TestSetWaitsForALostNode(t *testing.T) {
	w := startedSet(t)
	w.setNodeLost("n2", true)
	w.assertMembersStay("0 ok:1 n1, 1 ok:1 n2!, 2 ok:1 n3", time.Hour)
	if m := w.set().Status.Rollout.Message; !strings.Contains(m, "db-1 waits for n2") || !strings.Contains(m, "berth node remove n2 --off --restore-data") {
		t.Errorf("the set says %q", m)
	}
	update := w.commit(one(db("ok:2", 3)), one(web("ok:1", 1)))
	w.waitForPhase(update, object.RevisionPaused)
	if m := w.set().Status.Rollout.Message; !strings.Contains(m, "less than a majority") || !strings.Contains(m, "db-1") {
		t.Errorf("the set says %q", m)
	}
	w.assertMembersStay("0 ok:1 n1, 1 ok:1 n2!, 2 ok:1 n3", time.Hour)
	t.Run("that returns", func(t *testing.T) {
		w.setNodeLost("n2", false)
		w.waitForPhase(update, object.RevisionHealthy)
		w.waitForMembers("0 ok:2 n1, 1 ok:2 n2, 2 ok:2 n3")
	})
	t.Run("that is given up", func(t *testing.T) {
		w.setNodeLost("n2", true)
		w.passTime(time.Minute)
		was, _ := state.Find[*object.PersistentVolume](w.view(), ref(object.KindVolume, "db-1-data"))
		node, _ := w.view().Get(object.Ref{Kind: object.KindNode, Name: "n2"})
		c := object.Changeset{Author: "test"}
		c.Delete(was)
		c.Delete(node)
		w.apply(c)
		w.until("a member elsewhere", func(*state.Snapshot) bool {
			p := w.pod("db-1")
			return p != nil && p.Status.Ready && p.Spec.Node != "n2"
		})
		now, ok := state.Find[*object.PersistentVolume](w.view(), ref(object.KindVolume, "db-1-data"))
		if !ok || now.Spec.Source.ID == was.Spec.Source.ID {
			t.Errorf("the new member has the old data: %s", w.dump())
		}
		w.assertIdle()
	})
}

func TestSetDuringADrain(t *testing.T) {
	for _, remote := range []bool{false, true} {
		t.Run(fmt.Sprintf("remote %v", remote), func(t *testing.T) {
			w := newWorld(t, 3)
			change := func(s *object.StatefulSet) {}
			if remote {
				w.put(&object.VolumeClass{Meta: object.Meta{Kind: object.KindVolumeClass, Name: "nas"}, Spec: object.VolumeClassSpec{NFS: &object.NFSStorage{Server: "nas.example", Path: "/export"}, Retain: object.DefaultRetain}})
				change = func(s *object.StatefulSet) { s.Spec.Pod.Volumes[0].Class = "nas" }
			}
			w.waitForPhase(w.commit(one(db("ok:1", 6, change))), object.RevisionHealthy)
			least := 6
			w.watch = func(*state.Snapshot) { least = min(least, 6-strings.Count(w.members(), "!")) }
			edit(w, object.Ref{Kind: object.KindNode, Name: "n1"}, func(n *object.Node) { n.Drain() })
			w.passTime(10 * time.Minute)
			if on := strings.Count(w.members(), "n1"); remote && on != 0 || !remote && on != 2 {
				t.Errorf("%d members are on the drained node: %s", on, w.members())
			}
			if remote && least != 5 || !remote && least != 6 {
				t.Errorf("%d members were ready at least", least)
			}
			w.assertIdle()
		})
	}
}

// A member that does not stop keeps its place: nothing starts beside it, and the rollout says why
// it does not go on.
func TestSetWithAMemberThatDoesNotStop(t *testing.T) {
	w := newWorld(t, 3)
	w.waitForPhase(w.commit(one(db("stubborn:1", 2))), object.RevisionHealthy)
	w.passTime(time.Minute)
	n := w.commit(one(db("ok:2", 2)))
	w.waitForPhase(n, object.RevisionFailed)
	w.assertMembersStay("0 stubborn:1 n1, 1 stubborn:1 n2!", 5*time.Minute)
	if m := w.revision(n).Status.Message; !strings.Contains(m, "pod db-1 on n2 was asked to stop and still runs") {
		t.Errorf("the revision says %q", m)
	}
	w.passTime(time.Hour)
	w.mended = w.now // the machine is started again
	w.waitForMembers("0 stubborn:1 n1, 1 stubborn:1 n2")
	w.assertIdle()
}

// A step that would leave fewer members ready than the plan showed waits for a person.
func TestSetKeepsWhatItsPlanPromised(t *testing.T) {
	w := startedSet(t)
	n := w.commit(one(db("ok:2", 3)))
	edit(w, revisionRef("shop", n), func(r *object.Revision) {
		r.Spec.Promise = []object.Availability{{Workload: ref(object.KindStatefulSet, "db"), Ready: 2, Want: 3}}
	})
	w.setNodeLost("n1", true)
	w.waitForPhase(n, object.RevisionPaused)
	w.assertMembersStay("0 ok:1 n1!, 1 ok:1 n2, 2 ok:1 n3", time.Hour)
	edit(w, ref(object.KindStatefulSet, "db"), func(s *object.StatefulSet) { s.Spec.Released = s.Status.Rollout.HeldBy })
	w.waitForMembers("0 ok:1 n1!, 1 ok:2 n2, 2 ok:2 n3")
	w.setNodeLost("n1", false)
	w.waitForMembers("0 ok:2 n1, 1 ok:2 n2, 2 ok:2 n3")
	w.waitForPhase(n, object.RevisionHealthy)
}

// A set that gets another name keeps its data, and its members roll, since their names change.
func TestSetIsRenamed(t *testing.T) {
	w := startedSet(t)
	old := w.set()
	next := db("ok:1", 3, func(s *object.StatefulSet) { s.Name = "store" })
	p := &object.Plan{Stack: "shop", Waves: 1, OnFailure: "revert", Changes: []object.PlannedChange{{
		Ref: next.Ref(), From: old.Ref(), Actions: []string{object.ActionUpdate}, Wave: 1,
		Before: object.Any{Object: object.Renamed(old, next.Ref())}, After: object.Any{Object: next},
	}}}
	number := w.stack("shop").Spec.Revision + 1
	w.apply(object.CommitPlan(p, w.stack("shop"), number, "ann", w.now))
	w.waitForPhase(number, object.RevisionHealthy)
	for i := range 3 {
		p := w.pod(fmt.Sprintf("store-%d", i))
		if p == nil || !p.Status.Ready || p.Spec.Volumes[0].Volume != fmt.Sprintf("db-%d-data", i) {
			t.Fatalf("member %d: %s", i, w.dump())
		}
	}
	w.assertIdle()
	w.waitForPhase(w.commit(one(next, db("ok:1", 1))), object.RevisionHealthy) // another set may have the old name
	if p := w.pod("db-0"); p == nil || p.Spec.Volumes[0].Volume == "db-0-data" {
		t.Fatalf("two sets have one volume: %s", w.dump())
	}
}

func TestSetTakesNoStepBeforeAnEviction(t *testing.T) {
	w := startedSet(t)
	n, _ := state.Find[*object.Node](w.view(), object.Ref{Kind: object.KindNode, Name: "n1"})
	tainted, updated := n.Clone().(*object.Node), w.set().Clone().(*object.StatefulSet)
	tainted.Spec.Taints = []object.Taint{{Key: "reserved", Effect: "no_execute"}}
	updated.Spec.Pod = db("ok:2", 3).Spec.Pod
	var c object.Changeset
	c.Update(n, tainted)
	c.Update(w.set(), updated)
	w.apply(c)
	for range 3 { // before the controller of nodes has had its turn
		result, err := statefulSets{}.Reconcile(w.view(), updated.Ref(), w.now)
		if err != nil {
			t.Fatal(err)
		}
		if !result.Changes.Empty() {
			w.apply(result.Changes)
		}
	}
	if got := w.members(); got != three {
		t.Errorf("the members are %s, although member 0 is about to be evicted", got)
	}
}

// Whether such a member counts as failing depends on when the scheduler last looked at it.
func TestAMemberThatWaitedBeforeAChangeDoesNotStartWithTheOldVersion(t *testing.T) {
	w := startedSet(t)
	waiting := w.pod("db-0").Clone().(*object.Pod)
	waiting.Spec.Node, waiting.Status = "", object.PodStatus{Phase: object.PodPending, Since: w.now}
	var gone, again, changed object.Changeset
	gone.Delete(w.pod("db-0"))
	w.apply(gone)
	again.Create(waiting)
	w.apply(again)
	updated := w.set().Clone().(*object.StatefulSet)
	updated.Spec.Pod = db("ok:2", 3).Spec.Pod
	changed.Update(w.set(), updated)
	w.apply(changed)
	for range 3 { // before the scheduler has had its turn
		result, err := statefulSets{}.Reconcile(w.view(), updated.Ref(), w.now)
		if err != nil {
			t.Fatal(err)
		}
		if !result.Changes.Empty() {
			w.apply(result.Changes)
		}
	}
	if got, want := w.members(), "0 ok:2 !, 1 ok:1 n2, 2 ok:1 n3"; got != want {
		t.Errorf("the members are %s, want %s", got, want)
	}
}
