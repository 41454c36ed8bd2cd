package planner

import (
	"cmp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
)

// stale returns why the masters would refuse a plan whose expectations hold.
func (c *cluster) stale(p *object.Plan) *object.Error {
	c.t.Helper()
	v := c.store.Snapshot()
	if e := Committed(v, p); e != nil {
		return e
	}
	for _, x := range p.Expect {
		if o, ok := v.Get(x.Ref); ok != (x.Version != 0) || ok && o.Head().Version != x.Version {
			c.t.Fatalf("%s has changed, so the test shows nothing about Stale", x.Ref)
		}
	}
	reads, now := func(object.Ref) bool { return true }, Forecast(v.Fork(), p, c.now, NodeModel{}, object.InOrder)
	return cmp.Or(Stale(v, p, reads), ExceedsForecast(p, &now, reads))
}

func withOutputs(d plan.Desired, pairs ...string) plan.Desired {
	d.Outputs = map[string]object.Output{}
	for pair := range slices.Chunk(pairs, 2) {
		d.Outputs[pair[0]] = object.Output{Value: pair[1]}
	}
	return d
}

func TestWhatMakesASavedPlanStale(t *testing.T) {
	conf, web := configMap("conf", "a"), deployment("web", "web:1", 1)
	late := deployment("late", "late:1", 1, reading("conf"))
	destroy := plan.Desired{Stack: "shop", Destroy: true}
	targeted := destroy
	targeted.Targets = []string{"config_map.conf"}
	redirect := func(name string) object.Object {
		return &object.Ingress{Meta: meta(object.KindIngress, name), Spec: object.IngressSpec{Host: "shop.test", Paths: []object.IngressPath{{Path: "/", Match: "prefix", Redirect: &object.Redirect{To: "/x"}}}}}
	}
	for name, x := range map[string]struct {
		saved plan.Desired
		since []plan.Desired
		want  string // in the error; "": the plan still applies
	}{
		"an independent change": {request(configMap("conf", "b"), web), []plan.Desired{request(conf, deployment("web", "web:2", 1))}, ""},
		"a new reader":          {request(configMap("conf", "b"), web), []plan.Desired{request(conf, web, late)}, "would restart its pods"},
		"a reader elsewhere":    {request(configMap("conf", "b"), web), []plan.Desired{inStack("other", late)}, "would restart its pods"},
		"the same output":       {withOutputs(request(conf, web), "x", "1"), []plan.Desired{withOutputs(request(conf, web), "x", "2")}, `the output "x"`},
		"another output":        {withOutputs(request(conf, web), "x", "1"), []plan.Desired{withOutputs(request(conf, web), "y", "2")}, ""},
		"an object to destroy":  {destroy, []plan.Desired{request(conf, web, configMap("new", ""))}, "would leave it"},
		"an output to destroy":  {destroy, []plan.Desired{withOutputs(request(conf, web), "x", "1")}, "would leave its output"},
		"beside the targets":    {targeted, []plan.Desired{request(conf, web, configMap("new", ""))}, ""},
		"a host that is taken":  {request(conf, web, redirect("a")), []plan.Desired{inStack("other", redirect("b"))}, "conflicts"},
		"data that was kept":    {request(conf, web, database("db:1", 1)), []plan.Desired{inStack("other", database("db:1", 1)), inStack("other")}, "would use its data"},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, 2)
			c.deploy(request(conf, web))
			saved := c.make(x.saved)
			for _, d := range x.since {
				c.deploy(d)
			}
			if e := c.stale(saved); (e == nil) != (x.want == "") || e != nil && (e.Code != object.CodeStale || !strings.Contains(e.Message, x.want)) {
				t.Errorf("%v, want %q", e, x.want)
			}
		})
	}
}

// A paused workload restarts only when it is resumed, so no forecast shows that.
func TestAPausedReaderMakesASavedPlanStale(t *testing.T) {
	c := newCluster(t, 2)
	c.deploy(request(configMap("conf", "a")))
	saved := c.make(request(configMap("conf", "b")))
	reader := deployment("late", "late:1", 1, reading("conf"))
	c.deploy(inStack("other", reader))
	running, _ := c.store.Snapshot().Get(reader.Ref())
	paused := running.Clone().(*object.Deployment)
	paused.Spec.Paused = true
	pause := object.Changeset{Author: "test", Time: c.now}
	pause.Update(running, paused)
	if _, err := c.store.Apply(c.store.Snapshot().Index()+1, pause); err != nil {
		t.Fatal(err)
	}
	if e := c.stale(saved); e == nil || e.Ref != reader.Ref() {
		t.Errorf("got %v, want a refusal that names %s", e, reader.Ref())
	}
}

func TestASavedPlanChangesOnlyTheOutputsThatItShows(t *testing.T) {
	c := newCluster(t, 1)
	c.deploy(withOutputs(request(), "a", "1", "b", "1", "c", "1"))
	saved := c.make(withOutputs(request(), "a", "2", "b", "1"))
	c.deploy(withOutputs(request(), "a", "1", "b", "2", "c", "1", "d", "1"))
	c.apply(*saved, time.Second)
	if p := c.make(withOutputs(request(), "a", "2", "b", "2", "d", "1")); !p.Empty() {
		t.Errorf("%+v", p.OutputChanges)
	}
}

func TestAPlanIsAppliedOnce(t *testing.T) {
	c := newCluster(t, 1)
	saved := c.make(request(configMap("conf", "a")))
	c.apply(*saved, time.Second)
	c.deploy(plan.Desired{Stack: "shop", Destroy: true})
	if e := c.stale(saved); e == nil || e.Reason != object.StaleApplied || e.Ref.Name != "shop-1" {
		t.Errorf("%+v", e)
	}
}

// inWaves returns a stack in which second is rolled out after first.
func inWaves(first, second, other string) plan.Desired {
	d := request(deployment("first", first, 1), deployment("second", second, 1), configMap("other", other))
	d.Objects[1].DependsOn = []object.Ref{d.Objects[0].Object.Ref()}
	return d
}

func TestUnwrittenWavesAreNeverDroppedSilently(t *testing.T) {
	c := newCluster(t, 2)
	c.deploy(inWaves("a:1", "b:1", "x"))
	saved := c.make(inWaves("a:1", "b:1", "y"))
	if rev := c.begin(c.make(inWaves("a:2", "b:2", "x"))); rev.Status.Wave != 1 || rev.Status.Phase.Final() {
		t.Fatalf("%+v", rev.Status)
	}
	if e := c.stale(saved); e == nil || e.Reason != object.StaleUnfinished || e.Ref.Name != "shop-2" {
		t.Errorf("the older plan: %+v", e)
	}
	for name, x := range map[string]struct {
		next  plan.Desired
		drops bool
	}{
		"a fix that has the waves":   {inWaves("a:3", "b:2", "x"), false},
		"a fix without them":         {inWaves("a:3", "b:1", "x"), true},
		"what is there at this time": {inWaves("a:2", "b:1", "x"), true},
	} {
		p := c.make(x.next)
		said := warning(p, "Replaces a rollout")
		if p.Empty() || said == "" || strings.Contains(said, "deployment.second") != x.drops || p.Effects.Drops() != x.drops {
			t.Errorf("%s: %q, %+v", name, said, p.Effects)
		}
		if !slices.ContainsFunc(p.Expect, func(x object.Expectation) bool { return x.Ref.Name == "second" }) {
			t.Errorf("%s: the plan stays current if the revision writes its next wave", name)
		}
	}
	fix := c.make(inWaves("a:3", "b:1", "x"))
	if e := c.stale(fix); e != nil {
		t.Fatal(e)
	}
	if rev := c.apply(*fix, time.Second); rev.Status.Phase != object.RevisionHealthy {
		t.Errorf("%+v", rev.Status)
	}
	if rev, _ := state.Find[*object.Revision](c.store.Snapshot(), object.Ref{Kind: object.KindRevision, Name: "shop-2"}); rev.Status.Phase != object.RevisionSuperseded {
		t.Errorf("%+v", rev.Status)
	}
}

func TestASavedDrainIsStaleWhenItWouldMoveOtherWorkloads(t *testing.T) {
	c := newCluster(t, 2)
	c.deploy(request(deployment("web", "web:1", 2)))
	saved := c.makeFor(&plan.Request{Operation: &object.Operation{Name: object.OperationDrain, On: []object.Ref{node("node-1").Ref()}}})
	c.deploy(inStack("other", configMap("conf", "a")))
	if e := c.stale(saved); e != nil {
		t.Errorf("without new pods: %v", e)
	}
	c.deploy(inStack("other", deployment("api", "api:1", 2)))
	if e := c.stale(saved); e == nil || !strings.Contains(e.Message, "move pods of deployment/default/api") {
		t.Errorf("%v", e)
	}
}

// The plan would fail with the paused rollout and revert it, although a person has to decide about that.
func TestASavedPlanDoesNotReplaceAPausedRevision(t *testing.T) {
	c := newCluster(t, 2)
	c.deploy(request(deployment("web", "web:1", 1), configMap("conf", "a")))
	saved := c.make(request(deployment("web", "web:1", 1), configMap("conf", "b")))
	broken := request(deployment("web", "web:2", 1), configMap("conf", "a"))
	broken.OnFailure = "pause"
	c.apply(*c.make(broken), 24*time.Hour)
	if e := c.stale(saved); e == nil || e.Reason != object.StaleUnfinished {
		t.Errorf("%+v", e)
	}
}

func TestASavedPlanAppliesAfterAnotherHasRestartedItsReader(t *testing.T) {
	c := newCluster(t, 2)
	c.deploy(inStack("first", configMap("one", "a")))
	c.deploy(inStack("second", configMap("two", "a")))
	c.deploy(inStack("reader", deployment("app", "app:1", 2, func(d *object.Deployment) {
		d.Spec.Pod.Volumes = []object.Volume{{Name: "one", ConfigMap: "one"}, {Name: "two", ConfigMap: "two"}}
	})))
	saved := c.make(inStack("second", configMap("two", "b")))
	c.deploy(inStack("first", configMap("one", "b")))
	if e := c.stale(saved); e != nil {
		t.Errorf("got %v", e)
	}
}

func TestASavedTaintIsStaleWhenItWouldEvictMorePods(t *testing.T) {
	c := newCluster(t, 2)
	c.deploy(inStack("apps", deployment("web", "web:1", 2)))
	tainted := &object.Node{Meta: meta(object.KindNode, "node-1"), Spec: object.NodeSpec{Taints: []object.Taint{{Key: "reserved", Effect: "no_execute"}}}}
	saved := c.make(inStack("nodes", tainted))
	onlyRestart(t, saved, "web", 1)
	var move object.Changeset
	for p := range state.All[*object.Pod](c.store.Snapshot(), object.KindPod) {
		moved := p.Clone().(*object.Pod)
		moved.Name, moved.Spec.Node = p.Name+"0", "node-1"
		move.Delete(p)
		move.Create(moved)
	}
	if _, err := c.store.Apply(c.store.Snapshot().Index()+1, move); err != nil {
		t.Fatal(err)
	}
	if e := c.stale(saved); e == nil || !strings.Contains(e.Message, "would now leave 0 of 2") {
		t.Errorf("got %v", e)
	}
}

func TestAPlanWaitsForWhatAnUnfinishedRevisionMayChange(t *testing.T) {
	kept, web := configMap("kept", "a"), deployment("web", "web:1", 1)
	slow := deployment("web", "web:2", 1)
	reader := func(name string) plan.Desired { return inStack("other", deployment("app", "app:1", 1, reading(name))) }
	entrance := func(name, host string) object.Object {
		return &object.Ingress{Meta: meta(object.KindIngress, name), Spec: object.IngressSpec{Host: host, Paths: []object.IngressPath{{Path: "/", Match: "prefix", Redirect: &object.Redirect{To: "/x"}}}}}
	}
	door := entrance("door", "a.test")
	releases, renames, later := request(slow, door), request(slow, door, configMap("new", "a")), request(slow, door, configMap("kept", "b"))
	releases.Removals = []plan.Removal{{Ref: kept.Ref()}}
	renames.Moves = []plan.Move{{From: kept.Ref(), To: configMap("new", "").Ref()}}
	later.Objects[2].DependsOn = []object.Ref{web.Ref()}
	for name, x := range map[string]struct {
		open, second plan.Desired
		want         string // in the error; "": the second plan does not wait
	}{
		"an unchanged object": {request(slow, door, kept), reader("kept"), ""},
		"a written change":    {request(slow, door, configMap("kept", "b")), reader("kept"), ""},
		"a new object":        {request(slow, door, kept, configMap("new", "a")), reader("new"), "would remove config_map.new again"},
		"a later change":      {later, reader("kept"), "is about to change config_map.kept"},
		"a later deletion":    {request(slow, door), reader("kept"), "is about to remove config_map.kept"},
		"a released object":   {releases, inStack("other", kept), "would need config_map.kept back"},
		"a former name":       {renames, inStack("other", kept), "would need config_map.kept back"},
		"a former host":       {request(slow, kept, entrance("door", "b.test")), inStack("other", entrance("side", "a.test")), "would need a.test"},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, 2)
			c.deploy(request(web, door, kept))
			c.begin(c.make(x.open))
			p := c.make(x.second)
			e := c.stale(p)
			if (e == nil) != (x.want == "") || e != nil && (e.Reason != object.StaleUnfinished || !strings.Contains(e.Message, x.want)) {
				t.Errorf("%v, want %q", e, x.want)
			}
			if text := warning(p, "Waits for another stack"); (text == "") != (x.want == "") || !strings.Contains(text, x.want) {
				t.Errorf("the plan warns: %q", text)
			}
		})
	}
}

func TestAPlanWaitsForANameThatALaterWaveTakes(t *testing.T) {
	c := newCluster(t, 2)
	c.deploy(request(deployment("web", "web:1", 1)))
	open := request(deployment("web", "web:2", 1), configMap("new", "a"))
	open.Objects[1].DependsOn = []object.Ref{open.Objects[0].Object.Ref()}
	c.begin(c.make(open))
	if e := c.stale(c.make(inStack("other", configMap("new", "b")))); e == nil || e.Reason != object.StaleUnfinished {
		t.Errorf("got %v", e)
	}
}
