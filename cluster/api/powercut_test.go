package api_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/clustertest"
	"github.com/berthdev/berth/cluster/object"
)

// TestPowerCut ends all masters at once and starts them again. While they read their logs,
// no request is answered that an existing object is missing, or that a valid plan is stale.
//
//tier:long
func TestPowerCut(t *testing.T) {
	t.Parallel() // it mostly waits
	if testing.Short() {
		t.Skip("waits for two elections")
	}
	c, ctx := clustertest.Start(t, clustertest.Options{Disk: true, ElectionTimeout: time.Second}), t.Context()
	k := c.Client()
	for i := range 40 { // they are in the logs, for no snapshot is taken of so few entries
		var cs object.Changeset
		for j := range 50 {
			cs.Create(configMap("default", fmt.Sprint("c", i, "-", j), map[string]string{"a": strings.Repeat("x", 2000)}))
		}
		if _, err := c.Propose(ctx, cs); err != nil {
			t.Fatal(err)
		}
	}
	made, err := k.Create(ctx, configMap("default", "witness", nil))
	if err != nil {
		t.Fatal(err)
	}
	ref, version := made.Object.Ref(), made.Object.Head().Version
	plan, err := k.Plan(ctx, &object.Plan{Stack: "shop", Expect: []object.Expectation{{Ref: ref, Version: version}}})
	if err != nil {
		t.Fatal(err)
	}
	masters := c.Masters()
	for _, name := range masters {
		c.Kill(name)
	}
	for _, name := range masters {
		c.Restart(name)
	}
	var ask sync.WaitGroup
	for _, name := range masters {
		one := c.Client(c.Address(name))
		ask.Go(func() {
			for range 20 {
				if _, err := one.Delete(ctx, ref, version+1); !object.IsCode(err, object.CodeConflict) {
					t.Errorf("%s: %v", name, err)
				}
			}
		})
	}
	ask.Go(func() {
		if _, err := k.Apply(ctx, object.ApplyRequest{Plan: *plan}); err != nil {
			t.Errorf("a good plan: %v", err)
		}
	})
	ask.Wait()
}
