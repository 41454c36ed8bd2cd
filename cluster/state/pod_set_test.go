package state

import (
	"bytes"
	"cmp"
	"fmt"
	"iter"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/clustertest/seeds"
	"github.com/berthdev/berth/cluster/object"
)

var (
	setEpoch  = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	setOwners = []object.Ref{
		{Kind: object.KindReplicaSet, Namespace: "default", Name: "web"},
		{Kind: object.KindStatefulSet, Namespace: "default", Name: "db"},
		{Kind: object.KindDaemonSet, Namespace: "default", Name: "log"},
	}
)

// setWorld writes random pods, nodes and volumes. Most are unremarkable, so that steady runs form.
type setWorld struct {
	*rand.Rand
	size, rarity int
}

func (w setWorld) rarely() bool { return w.IntN(w.rarity) == 0 }

func setNode(i int) string { return fmt.Sprintf("n%03d", i) }

func (w setWorld) node(i int) object.Object {
	n := &object.Node{Meta: object.Meta{Kind: object.KindNode, Name: setNode(i)}, Status: object.NodeStatus{Condition: object.NodeReady}}
	n.Spec.Drain = w.rarely()
	if w.rarely() {
		n.Spec.Taints = []object.Taint{{Key: "k", Effect: "no_execute"}}
	}
	if w.rarely() {
		n.Status.Condition = []object.NodeCondition{object.NodeLost, ""}[w.IntN(2)]
	}
	if w.rarely() {
		n.Status.Resync = object.ResyncAwaited
	}
	return n
}

func (w setWorld) daemonSet() object.Object {
	set := &object.DaemonSet{Meta: object.Meta{Kind: object.KindDaemonSet, Namespace: "default", Name: "log"}}
	set.Spec.Pod.Constraints = []object.Constraint{{Attribute: "node", Operator: "!=", Value: setNode(w.IntN(w.size))}}
	return set
}

func (w setWorld) pod(owner object.Ref, i int) object.Object {
	p := &object.Pod{
		Meta:   object.Meta{Kind: object.KindPod, Namespace: "default", Name: object.MemberName(owner.Name, i), Owner: owner},
		Spec:   object.PodSpec{Template: "t", Ordinal: i, Node: setNode(i)},
		Status: object.PodStatus{Phase: object.PodRunning, Ready: true, ReadySince: setEpoch.Add(time.Duration(w.IntN(100)) * time.Second)},
	}
	if owner.Kind == object.KindReplicaSet {
		p.Spec.Node = setNode(w.IntN(1 + w.size/w.rarity))
	}
	quirks := []func(){
		func() { p.Spec.Node, p.Status.Ready = "", false },
		func() {
			p.Spec.Within, p.Spec.Node, p.Status.Ready = &object.Within{By: "node", In: []string{setNode(i)}}, "", false
		},
		func() { p.Spec.Node = setNode(w.IntN(w.size)) },
		func() { p.Status.Ready = false },
		func() { p.Spec.Stop = true },
		func() { p.Spec.Move = true },
		func() { p.Status.Phase = object.PodFailed },
		func() { p.Status.Reason = object.ReasonCrashLoop },
		func() { p.Spec.Ordinal = w.IntN(w.size) },
		func() { p.Owner = setOwners[w.IntN(len(setOwners))] },
		func() { p.Spec.Template = "u" },
		func() { p.Spec.Template = "" },
		func() { p.Spec.Reads = map[string]string{"c": strconv.Itoa(w.IntN(2))} },
		func() { p.Annotations = map[string]string{object.AnnotationVersion: "2"} },
	}
	for w.rarely() {
		quirks[w.IntN(len(quirks))]()
	}
	return p
}

func (w setWorld) volume(i int) object.Object {
	x := &object.PersistentVolume{Meta: object.Meta{Kind: object.KindVolume, Namespace: "default", Name: strconv.Itoa(i % 20)}}
	x.Spec = object.PersistentVolumeSpec{Of: setOwners[1+w.IntN(2)], Member: w.IntN(3), Node: setNode(w.IntN(3)), As: []string{"a", "ab"}[w.IntN(2)],
		Size: []object.Bytes{1, 2, 20, 3}[w.IntN(4)], LeftClass: []string{"", "ssd"}[w.IntN(2)]}
	x.Status.Data.Size = object.Bytes(w.IntN(4))
	return x
}

// change returns an object of any of the kinds.
func (w setWorld) change() object.Object {
	switch i, n := w.IntN(w.size), w.IntN(20); {
	case n == 0:
		return w.daemonSet()
	case n < 4:
		return w.node(i)
	case n < 7:
		return w.volume(i)
	default:
		return w.pod(setOwners[w.IntN(len(setOwners))], i)
	}
}

// write applies the objects as one batch. With drop it deletes those that exist.
func write(t *testing.T, s *Store, drop bool, objects ...object.Object) {
	t.Helper()
	var batch []object.Changeset
	seen := map[object.Ref]bool{}
	for _, o := range objects {
		var c object.Changeset
		switch old, ok := s.Snapshot().Get(o.Ref()); {
		case seen[o.Ref()]:
		case !ok:
			c.Create(o)
		case drop:
			c.Delete(old)
		default:
			c.Update(old, o)
			c.UpdateStatus(old, o)
		}
		seen[o.Ref()] = true
		batch = append(batch, c)
	}
	if _, errs := s.ApplyBatch(s.Snapshot().Index()+1, batch); cmp.Or(errs...) != nil {
		t.Fatal(cmp.Or(errs...))
	}
}

// The indexes give the same answers as plain scans: after any writes, in earlier snapshots, in forks, and
// after decoding.
//
//tier:long
func TestIndexedAnswersAreThoseOfScans(t *testing.T) {
	steady := 0
	for seed := range seeds.Each(t, 24) {
		w := setWorld{rand.New(rand.NewPCG(seed, 1)), []int{4, 40, 300}[seed%3], []int{2, 10, 100, 1000}[seed%4]}
		s := New()
		all := []object.Object{w.daemonSet()}
		for i := range w.size {
			all = append(all, w.node(i), w.pod(setOwners[0], i), w.pod(setOwners[1], i), w.pod(setOwners[2], i))
		}
		w.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
		for part := range slices.Chunk(all, 1+w.size/2) {
			write(t, s, false, part...)
		}
		var states []*Snapshot
		for range 10 {
			states = append(states, s.Snapshot())
			if w.IntN(3) == 0 {
				write(t, s, false, w.change(), w.change(), w.change())
				states, s = append(states, s.Snapshot()), states[len(states)-1].Fork()
			}
			for range 1 + w.IntN(10) {
				write(t, s, w.IntN(4) == 0, w.change(), w.change(), w.change())
			}
		}
		var buf bytes.Buffer
		if err := Encode(&buf, s.Snapshot(), each); err != nil {
			t.Fatal(err)
		}
		decoded, err := Decode(&buf, each)
		if err != nil {
			t.Fatal(err)
		}
		write(t, s, true, all[:len(all)*9/10]...)
		for _, v := range append(states, decoded.Snapshot(), s.Snapshot()) {
			for _, owner := range setOwners {
				checkCounts(t, v, owner)
			}
			checkReplicas(t, v, setOwners[0])
			steady += checkMembers(t, v, setOwners[1]) + checkDaemons(t, v, setOwners[2])
			checkMarks(t, v)
		}
		write(t, s, true, slices.Concat(slices.Collect(s.Snapshot().List(object.KindPod)), slices.Collect(s.Snapshot().List(object.KindDaemonSet)))...)
		if n := s.Snapshot().idx.pods.Len(); n != 0 {
			t.Errorf("the index still has %d owners", n)
		}
	}
	if seeds.Standard() && steady == 0 {
		t.Error("no run was steady")
	}
}

// Pods become ready in any order. The set asks about only a few of them to find the available ones.
func TestAvailabilityAsksAboutFewPods(t *testing.T) {
	const pods = 2000
	w := setWorld{rand.New(rand.NewPCG(1, 1)), pods, math.MaxInt32}
	var all []object.Object
	for i := range pods {
		all = append(all, w.pod(setOwners[1], i))
	}
	set, now, asked := Load(1, all).Snapshot().PodSet(setOwners[1]), setEpoch.Add(100*time.Second), 0
	n, _ := set.Available(now, func(p *object.Pod) time.Time {
		asked++
		if at := p.Status.ReadySince.Add(50 * time.Second); at.After(now) {
			return at
		}
		return time.Time{}
	})
	if n == 0 || n == pods || asked > 50 {
		t.Errorf("%d pods are available, and it asked about %d", n, asked)
	}
}

func where[T any](all iter.Seq[T], keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Collect(all), func(x T) bool { return !keep(x) })
}

func same[T object.Object](t *testing.T, what string, got, want []T) {
	t.Helper()
	names := func(list []T) (out []string) {
		for _, o := range list {
			out = append(out, o.Head().Name)
		}
		return out
	}
	if !slices.EqualFunc(got, want, func(a, b T) bool { return a.Head() == b.Head() }) {
		t.Fatalf("%s: got %v, want %v", what, names(got), names(want))
	}
}

func isLive(p *object.Pod) bool { return !p.Spec.Stop && !p.Terminal() }

func isFailing(p *object.Pod) bool {
	_, failing := p.Failing()
	return failing && !p.Spec.Stop
}

func checkCounts(t *testing.T, v *Snapshot, owner object.Ref) {
	t.Helper()
	set := v.PodSet(owner)
	ready := func(p *object.Pod) bool { return isLive(p) && p.Status.Ready }
	for flags, has := range map[PodFlags]func(*object.Pod) bool{
		AnyPod:       func(*object.Pod) bool { return true },
		PodLive:      isLive,
		PodEnded:     func(p *object.Pod) bool { return !p.Spec.Stop && p.Terminal() },
		PodStopping:  func(p *object.Pod) bool { return p.Spec.Stop && !p.Terminal() && p.Spec.Node != "" },
		PodWithdrawn: func(p *object.Pod) bool { return p.Spec.Stop && !p.Terminal() && p.Spec.Node == "" },
		PodStopped:   func(p *object.Pod) bool { return p.Spec.Stop && p.Terminal() },
		PodReady:     ready,
		PodUnready:   func(p *object.Pod) bool { return !ready(p) },
		PodUnbound:   func(p *object.Pod) bool { return isLive(p) && p.Spec.Node == "" },
		PodConfined:  func(p *object.Pod) bool { return isLive(p) && p.Spec.Node == "" && p.Spec.Within != nil },
		PodLeaving:   func(p *object.Pod) bool { return isLive(p) && v.Leaving(p) },
		PodStaying:   func(p *object.Pod) bool { return isLive(p) && !v.Leaving(p) },
		PodFailing:   isFailing,
		PodCharged:   func(p *object.Pod) bool { return p.Spec.Template != "" && (!p.Terminal() || p.Returns()) },
	} {
		want := where(v.PodsOf(owner), has)
		same(t, fmt.Sprintf("%s with %b", owner, flags), set.ByName(flags), want)
		if got := set.Count(flags); got != len(want) {
			t.Fatalf("%s counts %d pods with %b, want %d", owner, got, flags, len(want))
		}
	}
	backward := slices.Collect(set.Backward())
	slices.Reverse(backward)
	same(t, "backward", backward, slices.Collect(set.With(AnyPod)))
	matches := []func(*object.Pod) bool{
		func(*object.Pod) bool { return true },
		func(p *object.Pod) bool { return p.Spec.Template == "u" },
		func(p *object.Pod) bool { return p.Spec.Reads["c"] != "1" },
		func(p *object.Pod) bool { return p.Annotations[object.AnnotationVersion] == "2" },
	}
	for _, match := range matches {
		same(t, "like", slices.Collect(set.Like(PodLive, match)), where(set.With(PodLive), match))
	}
	for _, seconds := range []time.Duration{0, 5, 50, 75, 105, 200} {
		now := setEpoch.Add(seconds * time.Second)
		from := func(p *object.Pod) time.Time {
			if at := p.Status.ReadySince.Add(10 * time.Second); at.After(now) && p.Status.ReadySince.Before(now.Add(30*time.Second)) {
				return at
			}
			return time.Time{} // also for a time far in the future, as after a clock was set back
		}
		var count int
		var next time.Time
		for _, p := range where(v.PodsOf(owner), ready) {
			if at := from(p); at.IsZero() {
				count++
			} else if next.IsZero() || at.Before(next) {
				next = at
			}
		}
		if n, at := set.Available(now, from); n != count || !at.Equal(next) {
			t.Fatalf("%d pods are available and the next at %s, want %d and %s", n, at, count, next)
		}
		for i, match := range matches {
			want := slices.ContainsFunc(where(v.PodsOf(owner), ready), func(p *object.Pod) bool { return match(p) && from(p).IsZero() })
			if set.AnyAvailable(now, from, match) != want {
				t.Fatalf("AnyAvailable with filter %d is not %t", i, want)
			}
		}
	}
}

func checkReplicas(t *testing.T, v *Snapshot, owner object.Ref) {
	t.Helper()
	pods := where(v.PodsOf(owner), func(p *object.Pod) bool { return isLive(p) && !v.Leaving(p) })
	slices.SortStableFunc(pods, func(a, b *object.Pod) int {
		return cmp.Or(cmp.Compare(a.Created, b.Created), cmp.Compare(a.Spec.Ordinal, b.Spec.Ordinal))
	})
	on, crowd, class := map[string]int{}, map[*object.Pod]int{}, map[*object.Pod]int{}
	for _, p := range pods {
		switch {
		case p.Spec.Node == "":
		case !p.Status.Ready:
			class[p] = 1
		case v.factsFor(p).unheard:
			class[p] = 2
		default:
			on[p.Spec.Node]++
			class[p], crowd[p] = 3, on[p.Spec.Node]
		}
	}
	slices.SortStableFunc(pods, func(a, b *object.Pod) int {
		return cmp.Or(class[a]-class[b], cmp.Compare(b.Created, a.Created), crowd[b]-crowd[a], b.Spec.Ordinal-a.Spec.Ordinal)
	})
	same(t, "least wanted", slices.Collect(v.PodSet(owner).LeastWanted()), pods)
	free := 400
	for i := free; i >= 0; i-- {
		p, ok := Find[*object.Pod](v, object.Ref{Kind: object.KindPod, Namespace: owner.Namespace, Name: object.MemberName(owner.Name, i)})
		if !ok || p.Owner != owner || p.Spec.Ordinal != i {
			free = i
		}
		if got := v.PodSet(owner).FreeOrdinal(i); got != free {
			t.Fatalf("the first free ordinal from %d is %d, want %d", i, got, free)
		}
	}
}

// checkRuns checks what steady runs of all kinds promise, and returns the runs and the number of steady ones.
func checkRuns(t *testing.T, v *Snapshot, owner object.Ref, want []*object.Pod) (runs []PodRun, steady int) {
	t.Helper()
	var got []*object.Pod
	for run := range v.PodSet(owner).Runs(func(r PodRun) bool { return r.Len%5 != 0 }) {
		pods := slices.Collect(run.Pods())
		got, runs = append(got, pods...), append(runs, run)
		if len(pods) > 0 && (run.First != pods[0] || run.Last != pods[len(pods)-1]) {
			t.Fatalf("the run of %s has other ends", pods[0].Name)
		}
		if !run.Steady {
			continue
		}
		steady++
		for _, p := range pods {
			if len(pods) != run.Len || run.Len%5 == 0 || !isLive(p) || !p.Status.Ready || p.Spec.Node == "" || isFailing(p) || v.Leaving(p) ||
				p.Spec.Template != run.First.Spec.Template || !maps.Equal(p.Spec.Reads, run.First.Spec.Reads) || !maps.Equal(p.Annotations, run.First.Annotations) ||
				p.Status.ReadySince.After(run.NewestReady.Status.ReadySince) {
				t.Fatalf("%s is in a steady run of %d", p.Name, run.Len)
			}
		}
	}
	same(t, "runs", got, want)
	return runs, steady
}

func checkMembers(t *testing.T, v *Snapshot, owner object.Ref) int {
	t.Helper()
	pods := slices.SortedStableFunc(v.PodsOf(owner), func(a, b *object.Pod) int { return a.Spec.Ordinal - b.Spec.Ordinal })
	members := map[int]*object.Pod{}
	for _, p := range pods {
		members[p.Spec.Ordinal] = p
	}
	for i := -1; i < 310; i++ {
		if v.PodSet(owner).Member(i) != members[i] {
			t.Fatalf("member %d differs", i)
		}
	}
	runs, steady := checkRuns(t, v, owner, pods)
	places := 0
	for _, run := range runs {
		places += run.Len
		if run.Last.Spec.Ordinal-run.First.Spec.Ordinal+1 != run.Len {
			t.Fatalf("a run of %d goes from %s to %s", run.Len, run.First.Name, run.Last.Name)
		}
		for p := range run.Pods() {
			n, ok := Find[*object.Node](v, nodeRef(p.Spec.Node))
			if run.Steady && (p.Name != object.MemberName(owner.Name, p.Spec.Ordinal) || ok && (n.Status.Condition == object.NodeLost || len(n.Spec.Taints) > 0)) {
				t.Fatalf("%s is in a steady run", p.Name)
			}
		}
	}
	if got := v.PodSet(owner).Places(); got != len(members) || places != got {
		t.Fatalf("%d places and %d in runs, want %d", got, places, len(members))
	}
	return steady
}

func checkDaemons(t *testing.T, v *Snapshot, owner object.Ref) int {
	t.Helper()
	want, got := map[string]bool{}, map[string]bool{} // whether each wanted node is ready
	if set, ok := Find[*object.DaemonSet](v, owner); ok {
		for _, n := range where(All[*object.Node](v, object.KindNode), set.NodeFilter()) {
			if n.Status.Condition != object.NodeLost {
				want[n.Name] = n.Status.Condition == object.NodeReady
			}
		}
	}
	runs, steady := checkRuns(t, v, owner, slices.SortedStableFunc(v.PodsOf(owner), func(a, b *object.Pod) int { return cmp.Compare(a.Home(), b.Home()) }))
	for _, run := range runs {
		if run.Wanted {
			got[run.Node] = run.NodeReady
		}
		for p := range run.Pods() {
			if run.Steady {
				got[p.Home()] = true
			} else if p.Home() != run.Node {
				t.Fatalf("%s is in the run of %s", p.Name, run.Node)
			}
		}
	}
	if !maps.Equal(got, want) {
		t.Fatalf("the nodes of the daemon set are %v, want %v", got, want)
	}
	return steady
}

func checkMarks(t *testing.T, v *Snapshot) {
	t.Helper()
	type volume = *object.PersistentVolume
	db, log := setOwners[1], setOwners[2]
	same(t, "member", slices.Collect(v.VolumesOfMember(db, 1)), where(v.VolumesOf(db), func(x volume) bool { return x.Spec.Member == 1 }))
	same(t, "daemon", slices.Collect(v.VolumesOfDaemon(log, setNode(1))), where(v.VolumesOf(log), func(x volume) bool { return x.Spec.Node == setNode(1) }))
	same(t, "reclassed", slices.Collect(v.ReclassedVolumesOf(db)), where(v.VolumesOf(db), func(x volume) bool { return x.Spec.LeftClass != "" }))
	same(t, "size", v.VolumesOfOtherSize(db, "a", 2), where(v.VolumesOf(db), func(x volume) bool { return x.Spec.As == "a" && x.Spec.Size != 2 }))
	same(t, "growing", slices.Collect(v.GrowingVolumesOf(db)), where(v.VolumesOf(db), func(x volume) bool {
		growing, _ := x.Growing()
		return growing
	}))
	same(t, "given", slices.Collect(v.PodsGiven("default", "c", "1")), where(All[*object.Pod](v, object.KindPod), func(p *object.Pod) bool { return p.Spec.Reads["c"] == "1" }))
	if undecided := where(All[*object.Node](v, object.KindNode), func(n *object.Node) bool { return n.Status.Resync.Undecided() }); v.HasUndecidedNodes() != (len(undecided) > 0) {
		t.Fatalf("HasUndecidedNodes is wrong with %d such nodes", len(undecided))
	}
}
