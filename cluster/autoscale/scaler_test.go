package autoscale

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

var (
	morning = time.Date(2027, 1, 4, 7, 0, 0, 0, time.UTC)
	web     = object.Ref{Kind: object.KindStatefulSet, Namespace: "default", Name: "web"}
)

// cluster has one node for ten pods, and a workload whose pods change only when the test says so.
type cluster struct {
	*testing.T
	store  *state.Store
	scaler *Scaler
	now    time.Time
	cpu    map[string]object.CPU // by pod, of a request of 100
	total  Value                 // of requests and queries
	writes int
}

func newCluster(t *testing.T, replicas int, a object.Autoscale) *cluster {
	t.Helper()
	c := &cluster{T: t, store: state.Load(1, nil), now: morning, cpu: map[string]object.CPU{}}
	a.ScaleDownAfter, a.WarmUp = object.Duration(5*time.Minute), object.Duration(30*time.Second)
	set := &object.StatefulSet{Meta: object.Meta{Kind: web.Kind, Namespace: web.Namespace, Name: web.Name}}
	set.Spec.Autoscale, set.Spec.Pod.Containers = &a, []object.Container{{Name: "main", Resources: object.Resources{CPU: 100}}}
	set.Status.Rollout = object.RolloutStatus{Phase: object.RolloutStable, Scale: &object.ScaleStatus{Replicas: replicas}}
	var first object.Changeset
	first.Create(set)
	first.Create(&object.Node{Meta: object.Meta{Kind: object.KindNode, Name: "n1"}, Status: object.NodeStatus{Condition: object.NodeReady, CPU: 1000, Memory: 1 << 30, Pods: 110}})
	c.write(first)
	c.scaler = NewScaler(c.store.Snapshot())
	return c
}

func (c *cluster) write(x object.Changeset) {
	c.Helper()
	if _, err := c.store.Apply(c.store.Snapshot().Index()+1, x); err != nil {
		c.Fatal(err)
	}
}

// Values for addPods.
const (
	unready    = -1 // as readyFor
	unmeasured = -1 // as a usage
)

// addPods adds a pod for each usage.
func (c *cluster) addPods(readyFor time.Duration, usage ...object.CPU) {
	var x object.Changeset
	for _, used := range usage {
		name := fmt.Sprint("web-", len(c.cpu))
		c.cpu[name] = used
		x.Create(&object.Pod{
			Meta:   object.Meta{Kind: object.KindPod, Namespace: web.Namespace, Name: name, Owner: web},
			Spec:   object.PodSpec{Node: "n1", CPU: 100, Ordinal: len(c.cpu) - 1},
			Status: object.PodStatus{Phase: object.PodRunning, Ready: readyFor != unready, ReadySince: c.now.Add(-readyFor)},
		})
	}
	c.write(x)
}

func (c *cluster) Usage(p *object.Pod) (used object.Resource, problem string) {
	if c.cpu[p.Name] == unmeasured {
		return used, Unmeasured(c.store.Snapshot(), p.Spec.Node)
	}
	return object.Resource{CPU: c.cpu[p.Name]}, ""
}
func (c *cluster) Requests(object.Workload) Value                   { return c.total }
func (c *cluster) Query(object.Workload, *object.QueryTarget) Value { return c.total }

// pass decides for a length of time, and returns the status afterwards.
func (c *cluster) pass(d time.Duration) *object.ScaleStatus {
	for end := c.now.Add(d); c.now.Before(end); c.now = c.now.Add(Period) {
		for _, x := range c.scaler.Decide(c.store.Snapshot(), c, c.now) {
			c.write(x)
			c.writes++
		}
	}
	set, _ := state.Find[*object.StatefulSet](c.store.Snapshot(), web)
	return set.Status.Rollout.Scale
}

func (c *cluster) expect(after time.Duration, want int) *object.ScaleStatus {
	c.Helper()
	s := c.pass(after)
	if s.Replicas != want {
		c.Fatalf("at %s the status is %+v, want %d replicas", c.now.Format(time.TimeOnly), s, want)
	}
	return s
}

var byCPU = object.Autoscale{Min: 1, Max: 20, CPU: 50}

func TestScalesUpAtOnce(t *testing.T) {
	c := newCluster(t, 2, byCPU)
	c.addPods(time.Hour, 140, 160)
	s := c.expect(Period, 6)
	if want := "cpu is at 150% of the request, and the target is 50%"; s.Reason != want || s.From != 2 {
		t.Errorf("got %+v, want the reason %q", s, want)
	}
	c.addPods(0, 400, 400, 400, 400) // they are starting, and the old ones have not been relieved yet
	c.expect(4*time.Second, 6)
}

func TestSteadyLoadWritesNothing(t *testing.T) {
	c := newCluster(t, 3, byCPU)
	c.addPods(time.Hour, 54, 54, 54)
	if c.expect(time.Hour, 3); c.writes > 0 {
		t.Errorf("there were %d writes", c.writes)
	}
}

func TestScalesDownToTheHighestNeedOfTheWindow(t *testing.T) {
	c := newCluster(t, 4, object.Autoscale{Min: 1, Max: 9, RequestsPerSecond: 10})
	c.addPods(time.Hour, 0, 0, 0, 0)
	c.total.Number = 25
	c.expect(2*time.Minute, 4)
	c.total.Number = 5
	c.expect(3*time.Minute, 4)
	c.expect(Period, 3)
	c.expect(2*time.Minute, 1)
}

func TestTheWindowBeginsAgainWhenTheLoadWasUnknown(t *testing.T) {
	for name, interrupt := range map[string]func(*cluster){
		"new leader":          func(c *cluster) { c.scaler = NewScaler(c.store.Snapshot()) },
		"stalled leader":      func(c *cluster) { c.now = c.now.Add(time.Hour) },
		"missing measurement": func(c *cluster) { c.cpu["web-0"] = unmeasured; c.pass(Period); c.cpu["web-0"] = 0 },
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, 2, byCPU)
			c.addPods(time.Hour, 0, 0)
			c.expect(4*time.Minute, 2)
			interrupt(c)
			c.expect(4*time.Minute+50*time.Second, 2)
			c.expect(20*time.Second, 1)
		})
	}
}

func TestPodsThatDoNotShowTheLoad(t *testing.T) {
	for name, x := range map[string]struct {
		old      []object.CPU
		readyFor time.Duration
		added    []object.CPU
		during   time.Duration
		want     int
	}{
		"starting pods use much":           {[]object.CPU{1, 1}, 6 * time.Second, []object.CPU{900}, 20 * time.Second, 3},
		"starting pods share a high load":  {[]object.CPU{100, 100}, 6 * time.Second, []object.CPU{900}, Period, 6},
		"crashing pods use much":           {[]object.CPU{1, 1}, unready, []object.CPU{900}, time.Hour, 3},
		"surge pods have their base usage": {[]object.CPU{50, 50, 50}, time.Hour, []object.CPU{50, 50}, time.Hour, 3},
		"standby pods hide no load":        {[]object.CPU{100, 100, 100}, time.Hour, []object.CPU{0, 0, 0}, Period, 6},
		"standby pods are no idleness":     {[]object.CPU{50, 50, 50}, time.Hour, []object.CPU{0, 0, 0}, time.Hour, 3},
		"a node is silent":                 {[]object.CPU{1, 1}, time.Hour, []object.CPU{unmeasured}, time.Hour, 3},
		"the measured pods need more":      {[]object.CPU{100, 100}, time.Hour, []object.CPU{unmeasured}, Period, 4},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, 3, byCPU)
			c.addPods(time.Hour, x.old...)
			c.addPods(x.readyFor, x.added...)
			c.expect(x.during, x.want)
		})
	}
}

func TestAPodOnALostNodeIsReported(t *testing.T) {
	c := newCluster(t, 3, byCPU)
	c.addPods(time.Hour, 100, 100)
	var x object.Changeset
	x.Create(&object.Node{Meta: object.Meta{Kind: object.KindNode, Name: "n2"}, Status: object.NodeStatus{Condition: object.NodeLost}})
	x.Create(&object.Pod{Meta: object.Meta{Kind: object.KindPod, Namespace: web.Namespace, Name: "web-2", Owner: web}, Spec: object.PodSpec{Node: "n2", CPU: 100, Ordinal: 2}})
	c.write(x)
	if s := c.expect(time.Minute, 4); !strings.Contains(s.Problem, "pod web-2 is on the lost node n2") || !strings.Contains(s.Reason, "on 2 of 3 pods") {
		t.Errorf("the reason is %q, and the problem %q", s.Reason, s.Problem)
	}
}

func TestAPodWithoutANodeIsReportedWithAnyTarget(t *testing.T) {
	c := newCluster(t, 1, object.Autoscale{Max: 9, Queries: []object.QueryTarget{{Name: "queue", PerPod: 10}}})
	c.total.Number = 10
	var x object.Changeset
	x.Create(&object.Pod{Meta: object.Meta{Kind: object.KindPod, Namespace: web.Namespace, Name: "web-0", Owner: web}, Status: object.PodStatus{Reason: object.ReasonUnplaceable}})
	c.write(x)
	if s := c.expect(time.Minute, 1); s.Problem != "pod web-0 fits on no node" {
		t.Errorf("the problem is %q", s.Problem)
	}
}

func TestUnusableResultsChangeNothingAndAreReported(t *testing.T) {
	for want, result := range map[string]Value{
		"the result is NaN": {Number: math.NaN()}, "the result is +Inf": {Number: math.Inf(1)}, "negative": {Number: -1}, "2 values": {Problem: "the query has 2 values"},
	} {
		c := newCluster(t, 3, object.Autoscale{Max: 9, Queries: []object.QueryTarget{{Name: "queue", PerPod: 10}}})
		c.total = result
		if s := c.expect(time.Hour, 3); !strings.Contains(s.Problem, want) || c.writes != 1 {
			t.Errorf("after %d writes the problem is %q, want one write and %q", c.writes, s.Problem, want)
		}
		c.total = Value{}
		if s := c.expect(6*time.Minute, 0); s.Problem != "" {
			t.Errorf("the problem %q has stayed", s.Problem)
		}
	}
}

func TestTheHighestOfTargetsAndSchedulesWins(t *testing.T) {
	a := byCPU
	a.Schedules = []object.ScheduledScale{{Name: "day", Start: "09:00", TimeZone: "Europe/Berlin", Duration: object.Duration(time.Hour), Min: 4}}
	c := newCluster(t, 1, a)
	c.addPods(time.Hour, 10)
	c.expect(time.Hour, 1)
	if s := c.expect(Period, 4); s.Reason != "schedule.day sets the minimum to 4" {
		t.Errorf("the reason is %q", s.Reason)
	}
	c.cpu["web-0"] = 300
	c.expect(Period, 6)
	c.cpu["web-0"] = 10
	c.expect(time.Hour+4*time.Minute, 4)
	c.expect(time.Minute, 1)
}

func TestWorkloadsThatGrowTogetherShareTheRoom(t *testing.T) {
	for quota, left := range map[int]int{0: 3, 9: 2} { // the nodes have room for 10 pods, and the first workload gets 7
		c := newCluster(t, 0, object.Autoscale{Max: 20, Queries: []object.QueryTarget{{Name: "queue", PerPod: 1}}})
		set, _ := state.Find[*object.StatefulSet](c.store.Snapshot(), web)
		first := set.Clone().(*object.StatefulSet)
		first.Meta = object.Meta{Kind: web.Kind, Namespace: web.Namespace, Name: "api"}
		var x object.Changeset
		x.Create(first)
		x.Create(&object.Namespace{Meta: object.Meta{Kind: object.KindNamespace, Name: "default"}, Spec: object.NamespaceSpec{Quota: &object.Quota{Pods: quota}}})
		c.write(x)
		c.scaler, c.total.Number = NewScaler(c.store.Snapshot()), 7
		c.expect(Period, left)
	}
}

func TestGrowthEndsAtTheLimits(t *testing.T) {
	for want, x := range map[string]struct {
		max, quota, replicas int
	}{"maximum of 5": {5, 0, 5}, "no more pods fit": {20, 0, 10}, "quota of namespace default": {20, 7, 7}} {
		c := newCluster(t, 1, object.Autoscale{Max: x.max, Queries: []object.QueryTarget{{Name: "queue", PerPod: 1}}})
		var ns object.Changeset
		ns.Create(&object.Namespace{Meta: object.Meta{Kind: object.KindNamespace, Name: "default"}, Spec: object.NamespaceSpec{Quota: &object.Quota{Pods: x.quota}}})
		c.write(ns)
		c.total.Number = 15
		if s := c.expect(time.Hour, x.replicas); !strings.Contains(s.Problem, want) || c.writes != 2 {
			t.Errorf("after %d writes the problem is %q, want two writes and %q", c.writes, s.Problem, want)
		}
	}
}

func TestStatefulSetKeepsItsMembersWhileNoneIsReady(t *testing.T) {
	c := newCluster(t, 2, object.Autoscale{Min: 1, Max: 3, Queries: []object.QueryTarget{{Name: "queue", PerPod: 10}}})
	c.addPods(unready, 0, 0) // the first is lost, and the second is being updated
	c.expect(6*time.Minute, 2)
}

func TestStatefulSetKeepsEnoughReadyMembers(t *testing.T) {
	c := newCluster(t, 5, object.Autoscale{Min: 1, Max: 6, Queries: []object.QueryTarget{{Name: "queue", PerPod: 10}}})
	for _, readyFor := range []time.Duration{unready, time.Hour, unready, time.Hour, time.Hour} {
		c.addPods(readyFor, 0)
	}
	c.total.Number = 20
	c.expect(6*time.Minute, 4) // members 1 and 3
	c.total.Number = 10
	c.expect(6*time.Minute, 2)

	first, _ := state.Find[*object.Pod](c.store.Snapshot(), object.Ref{Kind: object.KindPod, Namespace: web.Namespace, Name: "web-0"})
	back := first.Clone().(*object.Pod)
	back.Status.Ready = true
	var x object.Changeset
	x.UpdateStatus(first, back)
	c.write(x)
	c.expect(Period, 1)
}
