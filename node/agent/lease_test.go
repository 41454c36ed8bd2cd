package agent_test

import (
	"context"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/fake"
	"github.com/berthdev/berth/node/internal/lease"
	"github.com/berthdev/berth/node/runtime/container"
)

// leasingRuntime keeps leases from one agent to the next. The tests do the work of the guard.
type leasingRuntime struct {
	*fake.Runtime
	lease.Unguarded
	saved map[string]lease.Lease
}

func (r *leasingRuntime) LeaseHost() lease.Host                 { return r }
func (r *leasingRuntime) Load() (map[string]lease.Lease, error) { return r.saved, nil }

func (r *leasingRuntime) Save(leases map[string]lease.Lease) error {
	r.saved = leases
	return nil
}

func (r *leasingRuntime) LeasedContainer(_ container.Pod, name string, _ int) lease.Container {
	return lease.Container{Name: name, Group: name}
}

// createLeased creates a member of a stateful set whose lease is rounded up to 15 seconds.
func (w *world) createLeased() object.Ref {
	tpl, bind := member("default.db-0-data.1")
	tpl.StopWhenCutOff = object.Duration(time.Second)
	return w.m.create("db-0", tpl, bind)
}

func TestLeaseOutlivesTheAgent(t *testing.T) {
	inBubble(t, fake.Script{}, func(w *world) {
		ref := w.createLeased()
		w.m.wait(w.t, ref, time.Minute, "ready", ready)
		starts := w.r.Starts()
		check := func(after string, running int) {
			w.start()
			time.Sleep(time.Minute)
			if len(w.running()) != running || w.r.Starts() != starts {
				w.t.Fatalf("after %s, %d containers run and %d have started", after, len(w.running()), w.r.Starts()-starts)
			}
			w.stop()
		}

		w.stop()
		runtime := &leasingRuntime{Runtime: w.r, Unguarded: lease.Unguarded{Booted: time.Now()}}
		w.runtime = runtime
		check("an upgrade from a release without leases", 1)

		closing, cancel := context.WithTimeout(context.Background(), 20*time.Second)
		defer cancel()
		w.agent.RenewLeases(closing)
		time.Sleep(10 * time.Second)
		check("a slow restart", 1)

		time.Sleep(20 * time.Second)
		w.r.Kill(w.running()[0].ID, 137, false)
		check("the end of the lease", 0)
		if s := w.m.status(ref); s.Phase != object.PodStopped || len(runtime.saved) > 0 {
			t.Errorf("the pod is %s, and the leases are %v", s.Phase, runtime.saved)
		}
	})
}

func TestPodWaitsForItsLease(t *testing.T) {
	for _, replaced := range []bool{false, true} {
		inBubble(t, fake.Script{}, func(w *world) {
			time.Sleep(time.Minute)
			w.m.setDeaf(true)
			time.Sleep(time.Minute)
			ref := w.createLeased()
			time.Sleep(time.Minute)
			if w.r.Starts() != 0 {
				t.Error("the pod has started while the masters accepted no report")
			}
			if replaced { // the agent's watch does not show it yet
				w.m.mu.Lock()
				delete(w.m.pods, ref)
				w.m.mu.Unlock()
			}
			w.m.setDeaf(false)
			time.Sleep(time.Minute)
			if started := w.r.Starts() > 0; started == replaced {
				t.Errorf("replaced: %t, started: %t", replaced, started)
			}
		})
	}
}
