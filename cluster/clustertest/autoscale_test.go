package clustertest

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/node/fake"
)

// scalingHeartbeat is also the real time in which a second passes for the masters of a scalingCluster.
const scalingHeartbeat = 15 * time.Millisecond

// scalingCluster has one node, and masters whose clocks run fast while the test waits.
type scalingCluster struct {
	*Cluster
	admin *client.Client
	node  *fake.Node
	link  *nodeLink
	ahead time.Duration
}

// nodeLink is between a node and the masters.
type nodeLink struct {
	*client.Client
	older          bool // the node does not know that it can be asked for its load
	reports, asked atomic.Int64
}

func (l *nodeLink) Report(ctx context.Context, r object.Report) (object.ReportAnswer, error) {
	answer, err := l.Client.Report(ctx, r)
	if l.reports.Add(1); answer.Measure {
		l.asked.Add(1)
	}
	answer.Measure = answer.Measure && !l.older
	return answer, err
}

func startScaling(t *testing.T, o Options, nodeFormat int) *scalingCluster {
	t.Parallel()
	o.Heartbeat, o.NodeTimeout = scalingHeartbeat, 24*time.Hour
	c := &scalingCluster{Cluster: Start(t, o)}
	c.admin = c.Client()
	c.link = &nodeLink{Client: c.ClientOf(c.Identity("n1", object.RoleNode)), older: nodeFormat < object.Format}
	c.node = fake.New(fake.Config{Name: "n1", Masters: c.link, Status: object.NodeStatus{
		CPU: 64_000, Attributes: map[string]string{"os": "linux", "arch": "amd64", object.FormatAttribute: strconv.Itoa(nodeFormat)},
	}})
	var running sync.WaitGroup
	running.Go(func() { _ = c.node.Run(t.Context()) }) // ends by its context
	t.Cleanup(running.Wait)
	c.Eventually("the node has joined", func() bool {
		_, ok := c.Snapshot().Get(object.Ref{Kind: object.KindNode, Name: "n1"})
		return ok
	})
	return c
}

func (c *scalingCluster) now() time.Time { return time.Now().Add(c.ahead) }

// until advances the masters' clocks second by second until a condition is true.
func (c *scalingCluster) until(what string, ok func() bool) {
	c.t.Helper()
	pace := time.NewTicker(scalingHeartbeat)
	defer pace.Stop()
	c.Eventually(what, func() bool {
		<-pace.C
		c.ahead += time.Second
		for _, m := range c.members {
			c.SetClock(m.Name, c.ahead)
		}
		var wake object.Changeset // the leader looks at its clock after a write
		state.Tell(c.Snapshot(), &wake, object.Ref{Kind: object.KindNode, Name: "n1"}, object.EventSpec{Level: "info", Reason: "tick", Message: c.ahead.String(), Last: c.now()})
		_, _ = c.Propose(c.t.Context(), wake) // or within a second without one
		return ok()
	})
}

func (c *scalingCluster) pass(d time.Duration) {
	end := c.ahead + d
	c.until(d.String()+" have passed", func() bool { return c.ahead >= end })
}

// use sets the CPU usage of every pod, as a percentage of its request.
func (c *scalingCluster) use(percent object.CPU) {
	c.node.Behave("", fake.Behavior{Uses: object.Resource{CPU: percent}})
}

func (c *scalingCluster) scaleOf(name string) object.ScaleStatus {
	d, ok := state.Find[*object.Deployment](c.Snapshot(), object.Ref{Kind: object.KindDeployment, Namespace: "default", Name: name})
	if !ok || d.Status.Scale == nil {
		return object.ScaleStatus{}
	}
	return *d.Status.Scale
}

func (c *scalingCluster) awaitReplicas(n int) object.ScaleStatus {
	c.t.Helper()
	var s object.ScaleStatus
	c.until(fmt.Sprintf("web has %d pods", n), func() bool { s = c.scaleOf("web"); return s.Replicas == n })
	return s
}

// awaitProblem waits until the status and an event report a problem, and checks that the number of pods has stayed.
func (c *scalingCluster) awaitProblem(text string, replicas int) {
	c.t.Helper()
	var s object.ScaleStatus
	c.until("the problem is: "+text, func() bool { s = c.scaleOf("web"); return strings.Contains(s.Problem, text) })
	if s.Replicas != replicas {
		c.t.Fatalf("want %d pods: %+v", replicas, s)
	}
	for e := range state.All[*object.Event](c.Snapshot(), object.KindEvent) {
		if e.Spec.Reason == "autoscale_problem" && strings.Contains(e.Spec.Message, text) {
			return
		}
	}
	c.t.Errorf("no event reports %q", text)
}

func (c *scalingCluster) plan(list ...*object.Deployment) *object.Plan {
	c.t.Helper()
	d := &plan.Desired{Stack: "shop"}
	for _, o := range list {
		d.Objects = append(d.Objects, plan.Object{Object: o, NoReplicas: o.Spec.Autoscale != nil})
	}
	p, err := c.admin.MakePlan(c.t.Context(), &plan.Request{Desired: d, Options: plan.Options{PinImages: plan.PinOff}}, nil)
	if err != nil {
		c.t.Fatal(err)
	}
	return p
}

func (c *scalingCluster) apply(p *object.Plan) {
	c.t.Helper()
	applied, err := c.admin.Apply(c.t.Context(), object.ApplyRequest{Plan: *p})
	if err != nil {
		c.t.Fatal(err)
	}
	c.until("the revision is healthy", func() bool {
		r, ok := state.Find[*object.Revision](c.Snapshot(), applied.Revision)
		return ok && r.Status.Phase == object.RevisionHealthy
	})
}

func (c *scalingCluster) create(o object.Object) {
	c.t.Helper()
	var cs object.Changeset
	cs.Create(o)
	if _, err := c.Propose(c.t.Context(), cs); err != nil {
		c.t.Fatal(err)
	}
}

// fixedWeb has four pods that request 100m.
func fixedWeb() *object.Deployment {
	d := &object.Deployment{Meta: object.Meta{Kind: object.KindDeployment, Namespace: "default", Name: "web"}}
	object.SetDefaults(&d.Spec)
	var c object.Container
	object.SetDefaults(&c)
	c.Name, c.Image, c.Resources.CPU = "web", "app:1", 100
	d.Spec.Replicas, d.Spec.Pod.Containers, d.Spec.Pod.Restart = 4, []object.Container{c}, "always"
	return d
}

// scaledWeb has from one to four pods. A short window ends long before a problem is reported.
func scaledWeb(window time.Duration) *object.Deployment {
	d := fixedWeb()
	d.Spec.Replicas, d.Spec.Autoscale = 1, &object.Autoscale{Min: 1, Max: 4, CPU: 50, ScaleDownAfter: object.Duration(window)}
	return d
}

func TestANewLeaderBeginsTheWindowAgain(t *testing.T) {
	const window = 40 * time.Second
	c := startScaling(t, Options{}, object.Format)
	c.use(200)
	c.apply(c.plan(scaledWeb(window)))
	c.awaitReplicas(4)
	c.pass(window) // the decision is older than the window
	c.use(1)
	c.pass(window / 2)
	changed := c.now()
	c.Stop(c.Leader())
	if s := c.awaitReplicas(1); s.At.Sub(changed) < window {
		t.Errorf("it was scaled down %s after the leader change: %+v", s.At.Sub(changed), s)
	}
}

func TestASilentNodeHoldsTheNumber(t *testing.T) {
	c := startScaling(t, Options{Masters: 1}, object.Format)
	c.use(50)
	c.apply(c.plan(fixedWeb()))
	c.apply(c.plan(scaledWeb(time.Second)))
	c.Eventually("the node is asked for its load", func() bool { return c.link.asked.Load() > 1 })
	c.node.Freeze(true)
	c.awaitProblem("cpu: node n1 has sent no recent measurements", 4)
	c.use(1)
	c.node.Freeze(false)
	c.awaitReplicas(1)
	c.until("the problem is gone", func() bool { return c.scaleOf("web").Problem == "" })
}

func TestANodeOfAnOlderReleaseHoldsTheNumber(t *testing.T) {
	c := startScaling(t, Options{Masters: 1}, 2)
	c.apply(c.plan(fixedWeb()))
	c.apply(c.plan(scaledWeb(time.Second)))
	c.awaitProblem("cpu: node n1 runs an older release", 4)
}

func TestNodesAreAskedForLoadOnlyWhileItIsNeeded(t *testing.T) {
	c := startScaling(t, Options{Masters: 1}, object.Format)
	notAsked := func() bool {
		asked, reports := c.link.asked.Load(), c.link.reports.Load()
		c.Eventually("the node has reported", func() bool { return c.link.reports.Load() > reports+1 })
		return c.link.asked.Load() == asked
	}
	c.apply(c.plan(fixedWeb()))
	if c.pass(10 * time.Second); !notAsked() || c.link.asked.Load() > 0 {
		t.Fatal("a cluster without autoscaling asks for load")
	}
	c.apply(c.plan(scaledWeb(time.Hour)))
	c.until("the node is asked", func() bool { return c.link.asked.Load() > 0 })
	c.apply(c.plan(fixedWeb()))
	c.pass(time.Minute)
	c.until("the node is no longer asked", notAsked)
}

func TestADecisionIsNoDriftAndKeepsPlansApplicable(t *testing.T) {
	c := startScaling(t, Options{Masters: 1}, object.Format)
	c.apply(c.plan(scaledWeb(time.Hour)))
	next := scaledWeb(time.Hour)
	next.Spec.Pod.Containers[0].Image = "app:2"
	saved := c.plan(next)
	c.use(200)
	c.awaitReplicas(4)
	c.use(1) // so that a number that was reset would not grow again
	if p := c.plan(scaledWeb(time.Hour)); !p.Empty() || len(p.Drift) > 0 {
		t.Errorf("changes %+v, drift %+v", p.Changes, p.Drift)
	}
	c.apply(saved)
	d, _ := state.Find[*object.Deployment](c.Snapshot(), next.Ref())
	if d.Replicas() != 4 || d.Status.Updated != 4 || d.Spec.Pod.Containers[0].Image != "app:2" {
		t.Errorf("after the saved plan: %+v", d.Status)
	}
}

func TestScalingGoesOnDuringAFreeze(t *testing.T) {
	c := startScaling(t, Options{Masters: 1}, object.Format)
	c.apply(c.plan(scaledWeb(time.Second)))
	saved := c.plan(scaledWeb(time.Hour))
	day := func(n int) string { return c.now().UTC().AddDate(0, 0, n).Format("2006-01-02 15:04") }
	c.create(&object.Freeze{Meta: object.Meta{Kind: object.KindFreeze, Name: "sale"}, Spec: object.FreezeSpec{From: day(-1), To: day(1), TimeZone: "UTC"}})
	if _, err := c.admin.Apply(t.Context(), object.ApplyRequest{Plan: *saved}); !object.IsCode(err, object.CodeFrozen) {
		t.Fatalf("an apply during the freeze: %v", err)
	}
	c.use(200)
	c.until("four pods run", func() bool { return len(c.node.Pods()) == 4 })
	c.use(1)
	c.until("one pod runs", func() bool { return len(c.node.Pods()) == 1 })
}

// queriedWeb has one pod for each ten of a query's result.
func queriedWeb(address string) *object.Deployment {
	d := scaledWeb(time.Second)
	d.Spec.Autoscale.CPU = 0
	d.Spec.Autoscale.Queries = []object.QueryTarget{{Name: "queue", PerPod: 10, Interval: object.Duration(time.Second),
		Source: object.PrometheusSource{Address: address, Query: "queue_length", Timeout: object.Duration(30 * time.Second)}}}
	return d
}

// vector returns the response of Prometheus with a series for each value.
func vector(values ...string) string {
	for i, v := range values {
		values[i] = fmt.Sprintf(`{"metric": {"shard": "%d"}, "value": [1, %q]}`, i, v)
	}
	return `{"status": "success", "data": {"resultType": "vector", "result": [` + strings.Join(values, ",") + `]}}`
}

func TestScalingByAQuery(t *testing.T) {
	const token = "query-token-91c4"
	log := &lines{}
	c := startScaling(t, Options{Masters: 1, Log: slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug}))}, object.Format)
	var response atomic.Value
	response.Store(vector("25"))
	source := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer "+token || r.FormValue("query") != "queue_length" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		fmt.Fprint(w, response.Load())
	}))
	defer source.Close()
	secret := &object.Secret{Meta: object.Meta{Kind: object.KindSecret, Namespace: "default", Name: "prom"}}
	object.SetDefaults(&secret.Spec)
	sealed, err := c.keys.Seal(secret.Ref(), "token", token)
	if err != nil {
		t.Fatal(err)
	}
	secret.Spec.Data = map[string]object.Sensitive{"token": sealed}
	c.create(secret)
	d := queriedWeb(source.URL)
	d.Spec.Autoscale.Queries[0].Source.Headers = map[string]object.Text{"Authorization": "Bearer ${secret.prom.data.token}"}
	c.apply(c.plan(d))
	c.awaitReplicas(3)

	for _, x := range []struct{ response, problem string }{
		{vector(), "prometheus.queue: the query has 0 values"},
		{vector("NaN"), "prometheus.queue: the result is NaN"},
		{vector("100", "100"), "prometheus.queue: the query has 2 values"},
		{`{"status": "error", "errorType": "execution", "error": "Bearer ` + token + ` has expired"}`, "answered: execution: (sensitive value)"},
	} {
		response.Store(x.response)
		c.awaitProblem(x.problem, 3)
	}
	response.Store(vector("0"))
	c.awaitReplicas(1)
	if bytes.Contains(c.Bytes("m1"), []byte(token)) || strings.Contains(log.String(), token) {
		t.Error("the token is in the state or in the log")
	}
	if c.link.asked.Load() > 0 {
		t.Error("the node was asked for a load that no target uses")
	}
}

// More queries are due each second than may run at once.
func TestEveryQueryGetsItsTurn(t *testing.T) {
	c := startScaling(t, Options{Masters: 1}, object.Format)
	var asked sync.Map
	source := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked.Store(r.FormValue("query"), true)
		fmt.Fprint(w, vector("1"))
	}))
	defer source.Close()
	var list []*object.Deployment
	var queries []string
	for i := range 8 {
		d := queriedWeb(source.URL)
		d.Name = fmt.Sprint("web", i)
		a := d.Spec.Autoscale
		q := a.Queries[0]
		a.Queries = nil
		for j := range 20 {
			q.Name, q.Source.Query = fmt.Sprint("q", j), fmt.Sprintf("queue_%d_%d", i, j)
			a.Queries, queries = append(a.Queries, q), append(queries, q.Source.Query)
		}
		list = append(list, d)
	}
	if _, err := c.admin.Apply(t.Context(), object.ApplyRequest{Plan: *c.plan(list...)}); err != nil {
		t.Fatal(err)
	}
	for _, q := range queries {
		c.Eventually(q+" was sent", func() bool { _, ok := asked.Load(q); return ok })
	}
}
