package evaluator

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

func TestMain(m *testing.M) {
	if len(os.Args) == 2 && os.Args[1] == "serve" {
		if Serve(os.Stdin, os.Stdout) != nil {
			os.Exit(1)
		}
		return
	}
	os.Exit(m.Run())
}

var roomy = Limits{Time: time.Minute, Memory: 1 << 30, Objects: 100, Size: 1 << 20}

const (
	shards = `
config_map "shard" {
  count = 60
  data  = { number = count.index }
}`
	slow = `
locals { all = flatten([for a in range(1000) : [for b in range(100) : "${a}-${b}"]]) }
config_map "slow" { data = { n = length(distinct(local.all)) } }`
	large = `
locals { page = join("", [for i in range(1000) : format("%9999s", "x")]) }
config_map "large" { data = { n = length([for i in range(1000) : "${i}${local.page}"]) } }`
)

func newTestPool(t *testing.T, limits Limits) *Pool {
	t.Helper()
	p := NewPool(limits, "serve")
	t.Cleanup(p.Close)
	return p
}

func typeOf(module string) *object.ResourceType {
	return &object.ResourceType{Meta: object.Meta{Kind: object.KindResourceType, Name: "app"}, Spec: object.ResourceTypeSpec{Files: map[string]string{"main.hcl": module}}}
}

func instance(name string) *object.Instance {
	return &object.Instance{Meta: object.Meta{Kind: object.InstanceKind("app"), Namespace: object.DefaultNamespace, Name: name}}
}

func TestALimitEndsOnlyItsRequest(t *testing.T) {
	for name, c := range map[string]struct {
		module string
		limit  func(*Limits)
		want   string
	}{
		"time":   {slow, func(l *Limits) { l.Time = 500 * time.Millisecond }, "more than the limit of 500ms of processor time"},
		"memory": {large, func(l *Limits) { l.Memory = 128 << 20 }, "of memory"},
		"size":   {shards, func(l *Limits) { l.Size = 4 << 10 }, "make more than the limit of 4Ki"},
	} {
		t.Run(name, func(t *testing.T) {
			limits := roomy
			c.limit(&limits)
			pool, small := newTestPool(t, limits), typeOf(`config_map "c" {}`)
			r := pool.Begin(t.Context())
			if _, found := r.Expand(typeOf(c.module), instance("a")); !found.HasErrors() || !object.IsCode(r.Err(), object.CodeTooLarge) || !strings.Contains(r.Err().Error(), c.want) {
				t.Fatalf("the request has the error %v and the diagnostics %v, want %q", r.Err(), found, c.want)
			}
			if _, found := r.Expand(small, instance("b")); !found.HasErrors() {
				t.Error("the request goes on after it has reached a limit")
			}
			if x, found := pool.Begin(t.Context()).Expand(small, instance("b")); len(x.Objects) != 1 {
				t.Errorf("the next request has %d objects: %v", len(x.Objects), found)
			}
		})
	}
}

func TestInstancesShareTheBudgetAndCountOnce(t *testing.T) {
	r, app := newTestPool(t, roomy).Begin(t.Context()), typeOf(shards)
	for range 3 {
		if x, found := r.Expand(app, instance("a")); len(x.Objects) != 60 {
			t.Fatalf("the instance has %d objects: %v", len(x.Objects), found)
		}
	}
	if r.Expand(app, instance("b")); r.Err() == nil || !strings.Contains(r.Err().Error(), "more than the limit of 100 objects") {
		t.Errorf("the error after 120 objects is %v", r.Err())
	}
}

func TestEvaluationEndsWithItsRequest(t *testing.T) {
	pool := newTestPool(t, roomy)
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	r := pool.Begin(ctx)
	if r.Expand(typeOf(slow), instance("a")); !errors.Is(r.Err(), context.DeadlineExceeded) {
		t.Errorf("the error is %v", r.Err())
	}
	if len(pool.idle) != 0 || len(pool.turns) != 0 {
		t.Errorf("%d children are kept, and %d turns are taken", len(pool.idle), len(pool.turns))
	}
}

func TestAChildTellsMoreTypesApartThanItKeeps(t *testing.T) {
	r := newTestPool(t, roomy).Begin(t.Context())
	var types []*object.ResourceType
	for i := range typeSlots + 3 {
		types = append(types, typeOf(fmt.Sprintf(`output "n" { value = %d }`, i)))
	}
	for range 2 {
		for i, app := range types {
			for range 2 { // the second call leaves the type out
				if x, found := r.Expand(app, instance("a")); x.Outputs["n"] != object.Value(fmt.Sprint(i)) {
					t.Fatalf("type %d has the outputs %v: %v", i, x.Outputs, found)
				}
			}
		}
	}
}

func TestSecretsReachTheChildAndComeBack(t *testing.T) {
	in := instance("a")
	in.Spec.Secrets = map[string]object.Sensitive{"password": object.NewSensitive(`"hunter2"`)}
	x, found := newTestPool(t, roomy).Begin(t.Context()).Expand(typeOf(`
variable "password" { sensitive = true }
secret "db" { data = { url = "db://app:${var.password}@db" } }`), in)
	if len(x.Objects) != 1 {
		t.Fatalf("the instance has %d objects: %v", len(x.Objects), found)
	}
	value, _ := x.Objects[0].Object.(*object.Secret).SensitiveValue("url")
	if text, _ := value.Reveal(); text != "db://app:hunter2@db" {
		t.Errorf("the secret has the value %q", text)
	}
}
