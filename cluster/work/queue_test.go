package work

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/clustertest/seeds"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

var start = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

func instance(name string) object.Ref {
	return object.Ref{Kind: "resource.db", Namespace: "shop", Name: name}
}

// lease takes the next item, which has to be the one of a name; "": none may be ready.
func lease(t *testing.T, q *Queue, at time.Duration, name string) string {
	t.Helper()
	l, _, ok := q.Lease("db", start.Add(at))
	if l.Ref.Name != name || ok != (name != "") {
		t.Fatalf("after %s the queue gives %q, want %q", at, l.Ref.Name, name)
	}
	return l.ID
}

func complete(t *testing.T, q *Queue, at time.Duration, id string, r object.WorkResult) {
	t.Helper()
	if err := q.Complete(id, r, start.Add(at)); err != nil {
		t.Fatal(err)
	}
}

func TestItemsAreLeasedOnce(t *testing.T) {
	q := New(1, start)
	for _, name := range []string{"a", "b", "a"} {
		q.Add("db", instance(name), start)
	}
	a := lease(t, q, 0, "a")
	b := lease(t, q, 0, "b")
	lease(t, q, 0, "")
	q.Add("db", instance("a"), start) // while it is leased
	lease(t, q, time.Second, "")
	complete(t, q, 2*time.Second, a, object.WorkResult{})
	complete(t, q, 2*time.Second, b, object.WorkResult{})
	a = lease(t, q, 2*time.Second, "a")
	complete(t, q, 3*time.Second, a, object.WorkResult{})
	lease(t, q, 24*time.Hour, "")
	if q.Len() != 0 {
		t.Errorf("%d items are left", q.Len())
	}
	if err := q.Complete(a, object.WorkResult{}, start); !object.IsCode(err, object.CodeConflict) {
		t.Errorf("a second result: %v", err)
	}
}

// A process that ends in the middle of a step does not keep its item for the rest of the minute.
func TestLeasesEndWithTheirProcess(t *testing.T) {
	pod := func(name string, phase object.PodPhase, restarts int) *object.Pod {
		return &object.Pod{Meta: object.Meta{Kind: object.KindPod, Namespace: "tools", Name: name},
			Status: object.PodStatus{Phase: phase, Containers: []object.ContainerStatus{{Restarts: restarts}}}}
	}
	s := state.New()
	c := object.Changeset{Author: "test"}
	c.Create(&object.ResourceType{Meta: object.Meta{Kind: object.KindResourceType, Name: "db"}})
	if _, err := s.Apply(1, c); err != nil {
		t.Fatal(err)
	}
	running := pod("operator-0", object.PodRunning, 0)
	for name, e := range map[string]state.Event{
		"its node is lost": {Before: running, After: pod("operator-0", object.PodLost, 0)},
		"it is deleted":    {Before: running},
		"it has restarted": {Before: running, After: pod("operator-0", object.PodRunning, 1)},
		"another one ends": {Before: pod("operator-1", object.PodRunning, 0)},
		"it is ready":      {Before: running, After: pod("operator-0", object.PodRunning, 0)},
	} {
		q := New(1, start)
		q.Add("db", instance("a"), start)
		id := lease(t, q, 0, "a")
		q.Hold(id, running.Ref())
		e.Ref = e.Before.Ref()
		q.Observe(s.Snapshot(), e, start)
		_, _, again := q.Lease("db", start)
		_, err := q.Extend(id, start)
		if ended := name != "another one ends" && name != "it is ready"; again != ended || (err != nil) != ended {
			t.Errorf("%s: another process gets the item: %t, and the first one %v", name, again, err)
		}
	}
}

func TestItemsComeAgain(t *testing.T) {
	q := New(1, start)
	q.Add("db", instance("a"), start)
	at := time.Duration(0)
	for _, delay := range []time.Duration{1, 2, 4, 8, 16, 32, 64, 128, 256, 300, 300} {
		delay *= time.Second
		complete(t, q, at, lease(t, q, at, "a"), object.WorkResult{Error: "no"})
		lease(t, q, at+delay-1, "")
		at += delay
	}
	complete(t, q, at, lease(t, q, at, "a"), object.WorkResult{Error: "no"})
	q.Add("db", instance("a"), start.Add(at))
	lease(t, q, at+time.Second-1, "") // a change ends the delay, except for a second
	at += time.Second
	complete(t, q, at, lease(t, q, at, "a"), object.WorkResult{RequeueAfter: object.Duration(5 * time.Second)})
	q.Add("db", instance("a"), start.Add(at))
	complete(t, q, at, lease(t, q, at, "a"), object.WorkResult{RequeueAfter: object.Duration(5 * time.Second)})
	lease(t, q, at+5*time.Second-1, "")
	at += 5 * time.Second
	complete(t, q, at, lease(t, q, at, "a"), object.WorkResult{RequeueAfter: -1}) // in the past
	lease(t, q, at+time.Second-1, "")
	at += time.Second

	lost := lease(t, q, at, "a") // its process dies
	lease(t, q, at+time.Minute, "")
	if _, err := q.Extend(lost, start.Add(at+time.Minute)); !object.IsCode(err, object.CodeConflict) {
		t.Errorf("a result after the lease: %v", err)
	}
	held := lease(t, q, at+time.Minute+time.Second, "a")
	if l, err := q.Extend(held, start.Add(at+2*time.Minute)); err != nil || l.Queue != "db" || l.Ref != instance("a") {
		t.Errorf("%+v, %v", l, err)
	}
	lease(t, q, at+3*time.Minute-1, "")
	complete(t, q, at+3*time.Minute-1, held, object.WorkResult{})
	lease(t, q, 24*time.Hour, "")
}

func TestRemovedItems(t *testing.T) {
	q := New(1, start)
	for _, name := range []string{"a", "b", "c"} {
		q.Add("db", instance(name), start)
	}
	id := lease(t, q, 0, "a")
	q.Remove("db", instance("a"))
	q.Remove("db", instance("b"))
	if err := q.Complete(id, object.WorkResult{}, start); !object.IsCode(err, object.CodeConflict) {
		t.Errorf("the result for an instance that is gone: %v", err)
	}
	lease(t, q, 0, "c")
	q.Add("db", instance("a"), start)
	q.Close("db")
	lease(t, q, 24*time.Hour, "")
	if q.Len() != 0 {
		t.Errorf("%d items are left", q.Len())
	}
}

func TestAbsentWorkers(t *testing.T) {
	q := New(1, start)
	q.Add("db", instance("a"), start)
	absent := func(want time.Duration) {
		t.Helper()
		if got := q.Absent("db"); got != start.Add(want) {
			t.Errorf("absent since %s, want %s", got, start.Add(want))
		}
	}
	absent(0)
	id := lease(t, q, time.Minute, "a")
	if at := q.Absent("db"); !at.IsZero() {
		t.Errorf("absent since %s with an item", at)
	}
	complete(t, q, 2*time.Minute, id, object.WorkResult{})
	absent(2 * time.Minute)
}

func TestQuestions(t *testing.T) {
	q := New(1, start)
	pod := &object.Pod{Meta: object.Meta{Kind: object.KindPod, Namespace: "shop", Name: "web-0"}}
	nodes := []*object.Node{{Meta: object.Meta{Kind: object.KindNode, Name: "n1"}}}
	const scheduler = "deployment/tools/cheapest"
	first, second := q.Ask(scheduler, pod, nodes), q.Ask(scheduler, pod, nodes)
	a, _, _ := q.Lease(scheduler, start)
	b, _, _ := q.Lease(scheduler, start)
	if a.Pod != pod || len(b.Fits) != 1 || a.ID == b.ID {
		t.Fatalf("%+v %+v", a, b)
	}
	complete(t, q, 0, a.ID, object.WorkResult{Node: "n1"})
	if r := <-first.Answer; r.Node != "n1" {
		t.Errorf("%+v", r)
	}
	q.Lease(scheduler, start.Add(time.Minute))
	if r := <-second.Answer; r.Error != "the process that had the question did not answer within 1m" {
		t.Errorf("%+v", r)
	}
	q.Withdraw(second) // as every caller does in the end
	third := q.Ask(scheduler, pod, nodes)
	q.Withdraw(third)
	if _, _, ok := q.Lease(scheduler, start); ok || q.Len() != 0 {
		t.Errorf("a withdrawn question is left: %t, %d", ok, q.Len())
	}
}

// TestNoChangeIsLost drives a queue with random changes, results and lost processes: no two processes
// have an item at once, and after the last change of an instance its item is given out again.
func TestNoChangeIsLost(t *testing.T) {
	for seed := range seeds.Each(t, 200) {
		r := rand.New(rand.NewPCG(seed, 0))
		q, now := New(1, start), start
		changed, seen := map[string]int{}, map[string]int{} // last change, and the one that a completed step has seen
		type held struct {
			name, id string
			saw      int
			until    time.Time
		}
		var leases []held
		step := func(change bool) {
			now = now.Add(time.Duration(r.IntN(20_000)) * time.Millisecond)
			switch n := r.IntN(4); {
			case n == 0 && change:
				name := fmt.Sprint(r.IntN(5))
				changed[name]++
				q.Add("db", instance(name), now)
			case n <= 1:
				l, _, ok := q.Lease("db", now)
				if !ok {
					return
				}
				for _, h := range leases {
					if h.name == l.Ref.Name && now.Before(h.until) {
						t.Fatalf("seed %d: two processes have %s", seed, h.name)
					}
				}
				leases = append(leases, held{l.Ref.Name, l.ID, changed[l.Ref.Name], now.Add(object.WorkLease)})
			case len(leases) > 0:
				i := r.IntN(len(leases))
				h := leases[i]
				leases = append(leases[:i], leases[i+1:]...)
				if n == 3 && r.IntN(3) == 0 {
					return // the process dies
				}
				result := object.WorkResult{}
				if r.IntN(3) == 0 {
					result.Error = "no"
				}
				if _, err := q.Extend(h.id, now); (err == nil) != now.Before(h.until) {
					t.Fatalf("seed %d: a lease until %s at %s: %v", seed, h.until, now, err)
				}
				if err := q.Complete(h.id, result, now); err == nil && result.Error == "" {
					seen[h.name] = h.saw
				}
			}
		}
		for range 300 {
			step(true)
		}
		for range 2000 {
			step(false)
		}
		for name, n := range changed {
			if seen[name] != n {
				t.Errorf("seed %d: the last change of %s was lost", seed, name)
			}
		}
	}
}
