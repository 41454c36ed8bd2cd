package operator_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/clustertest"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/operator"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/hcl"
)

const databaseType = `
variable "name" {}
variable "replicas" { default = 2 }
variable "primary" { default = 0 }
variable "ready" {}

stateful_set "members" {
  replicas = var.replicas
  pod {
    labels = { app = "db" }
    container "db" { image = "db:1" }
  }
}
service "primary" {
  name     = var.name
  selector = { app = "db", "berth/index" = tostring(var.primary) }
  port "sql" { port = 5432 }
}
`

type database struct {
	Replicas, Primary int
	Ready             bool
}

var shopDB = object.Ref{Kind: "resource.db", Namespace: object.DefaultNamespace, Name: "shop"}

// withDatabases starts masters with the type db, whose controller has the name operator.
func withDatabases(t *testing.T, masters int) *clustertest.Cluster {
	t.Helper()
	c := clustertest.Start(t, clustertest.Options{Masters: masters, Nodes: 2, Agents: true, Types: &hcl.Types{}})
	var cs object.Changeset
	cs.Create(&object.ResourceType{Meta: object.Meta{Kind: object.KindResourceType, Name: "db"}, Spec: object.ResourceTypeSpec{
		Source: "./db", Files: map[string]string{"main.hcl": databaseType}, Controller: "operator", Controls: []string{"primary", "ready"}}})
	if _, err := c.Propose(t.Context(), cs); err != nil {
		t.Fatal(err)
	}
	return c
}

func create(t *testing.T, c *clustertest.Cluster, r object.Ref) {
	t.Helper()
	var cs object.Changeset
	cs.Create(&object.Instance{Meta: object.Meta{Kind: r.Kind, Namespace: r.Namespace, Name: r.Name}})
	if _, err := c.Client().Propose(t.Context(), cs); err != nil {
		t.Fatal(err)
	}
}

// start runs a controller with the rights of its name alone, until stop is called.
func start(t *testing.T, c *clustertest.Cluster, reconcile func(context.Context, *operator.Instance[database]) error) (stop func()) {
	t.Helper()
	return startUntil(context.Background(), t, c, reconcile)
}

// startUntil is start with a context, whose end stops the controller without waiting for it.
func startUntil(ctx context.Context, t *testing.T, c *clustertest.Cluster, reconcile func(context.Context, *operator.Instance[database]) error) (stop func()) {
	t.Helper()
	k := c.ClientOf(c.Identity("operator", object.RoleUser))
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan error, 1)
	go func() { done <- operator.Run(ctx, k, "db", reconcile) }()
	stop = sync.OnceFunc(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(stop)
	return stop
}

func instance(c *clustertest.Cluster, r object.Ref) *object.Instance {
	in, _ := state.Find[*object.Instance](c.Snapshot(), r)
	return in
}

// TestController has a controller run commands in the pods of its instance, stop one of them and
// change what the type makes, without any grant.
func TestController(t *testing.T) {
	t.Parallel()
	c := withDatabases(t, 1)
	create(t, c, shopDB)
	var stopped uint64
	start(t, c, func(ctx context.Context, db *operator.Instance[database]) error {
		first, second := db.Member("members", 0), db.Member("members", 1)
		switch {
		case db.Vars.Replicas != 2 || db.Ref != shopDB:
			return errors.New("wrong instance")
		case first == nil || second == nil || first.Status.Phase != object.PodRunning || second.Status.Phase != object.PodRunning:
			return nil // called again when they run
		case stopped == 0:
			stopped = first.Created
			if _, err := db.Exec(ctx, db.Member("members", 2), "true"); err == nil {
				return errors.New("a command in a pod that does not exist")
			}
			if _, err := db.Exec(ctx, first, "complain", "no"); err != nil {
				return err
			}
			if _, err := db.Exec(ctx, first, "nonsense"); err == nil || !strings.Contains(err.Error(), "exit code 127: exec") {
				return errors.New("a wrong command did not fail")
			}
			return db.Stop(ctx, first)
		case first.Created == stopped:
			return nil
		}
		out, err := db.Exec(ctx, second, "echo", "1")
		if err != nil || out != "1" {
			return errors.Join(err, errors.New("echo printed "+out))
		}
		db.Vars.Primary, db.Vars.Ready = 1, true
		return nil
	})
	c.Eventually("the controller has changed its variables", func() bool {
		in := instance(c, shopDB)
		if in.Status.Error != "" {
			t.Fatal(in.Status.Error)
		}
		return in.Spec.Controlled["ready"] == "true"
	})
	s, _ := state.Find[*object.Service](c.Snapshot(), object.Ref{Kind: object.KindService, Namespace: shopDB.Namespace, Name: "shop"})
	if s == nil || s.Spec.Selector["berth/index"] != "1" {
		t.Errorf("the service is %+v", s)
	}
}

// TestControllerSurvivesMasters kills the leader and stops the controller in the middle of steps.
//
//tier:long
func TestControllerSurvivesMasters(t *testing.T) {
	t.Parallel()
	c := withDatabases(t, 3)
	begun, proceed := make(chan int, 10), make(chan struct{})
	next := func(_ context.Context, db *operator.Instance[database]) error {
		select {
		case begun <- db.Vars.Primary:
		default: // the test no longer reads them
		}
		select {
		case <-proceed:
		case <-t.Context().Done(): // the test has failed
		}
		if db.Vars.Primary < 2 {
			db.Vars.Primary++
			db.RequeueAfter = time.Second
		}
		return nil
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	stop := startUntil(ctx, t, c, next)
	create(t, c, shopDB)
	if n := <-begun; n != 0 {
		t.Fatalf("the first step begins at %d", n)
	}
	first := c.Leader()
	c.Kill(first)
	proceed <- struct{}{} // its result is refused by the new leader, or lost
	if n := <-begun; n != 0 {
		t.Fatalf("after the leader's death a step begins at %d", n)
	}
	cancel()
	ended := make(chan struct{})
	go func() { stop(); close(ended) }()
	select {
	case <-ended:
		t.Fatal("the controller did not finish its step")
	case proceed <- struct{}{}:
	}
	<-ended
	if got := instance(c, shopDB).Spec.Controlled["primary"]; got != "1" {
		t.Errorf("the finished step has written %q", got)
	}
	c.Restart(first)
	c.Stop(c.Leader()) // it may have leased the next item to the last request of the stopped controller
	close(proceed)
	start(t, c, next)
	c.Eventually("another process goes on", func() bool {
		in := instance(c, shopDB) // nil on a master that is catching up
		return in != nil && in.Spec.Controlled["primary"] == "2"
	})
}

// TestControllerFails shows the errors of a controller and its panics on the instance.
func TestControllerFails(t *testing.T) {
	t.Parallel()
	c := withDatabases(t, 1)
	create(t, c, shopDB)
	calls := 0
	start(t, c, func(_ context.Context, db *operator.Instance[database]) error {
		switch calls++; calls {
		case 1:
			panic("index out of range")
		case 2:
			db.Vars.Replicas = 9 // belongs to the configuration
		}
		return nil
	})
	for _, want := range []string{"panic: index out of range", "has changed replicas, and may change only primary, ready", ""} {
		c.Eventually("the instance has the error "+want, func() bool {
			in := instance(c, shopDB)
			return strings.Contains(in.Status.Error, want) && (want != "") == (in.Status.Error != "")
		})
	}
}
