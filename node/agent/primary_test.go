package agent_test

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/fake"
	"github.com/berthdev/berth/node/runtime/container"
)

// databaseRuntime is a runtime whose containers answer the probes of a database.
type databaseRuntime struct {
	*fake.Runtime
	loading, primary atomic.Bool
}

func (m *databaseRuntime) Exec(ctx context.Context, id string, argv []string, timeout time.Duration) (container.ExecResult, error) {
	if !m.loading.Load() && (argv[0] == "ping" || m.primary.Load()) {
		argv = []string{"true"}
	}
	return m.Runtime.Exec(ctx, id, argv, timeout)
}

const rolePeriod = 10 * time.Second

// withMember runs a test with a pod that is still loading its data, and that needs a minute to stop.
func withMember(t *testing.T, test func(w *world, m *databaseRuntime, ref object.Ref)) {
	inBubble(t, fake.Script{"db:1": {Stop: time.Minute}}, func(w *world) {
		m := &databaseRuntime{Runtime: w.r}
		m.loading.Store(true)
		w.stop()
		w.runtime = m
		w.start()
		pod := one("db:1")
		pod.Grace = object.Duration(time.Hour)
		pod.Containers[0].Readiness = &object.Probe{Period: object.Duration(time.Second), Exec: &object.ExecProbe{Command: []string{"ping"}}}
		pod.Containers[0].Primary = &object.PrimaryProbe{Period: object.Duration(rolePeriod), Failure: 2, Exec: &object.ExecProbe{Command: []string{"role"}}}
		ref := w.m.create("db-0", pod)
		time.Sleep(2 * rolePeriod)
		test(w, m, ref)
	})
}

func withPrimary(t *testing.T, test func(w *world, m *databaseRuntime, ref object.Ref)) {
	withMember(t, func(w *world, m *databaseRuntime, ref object.Ref) {
		m.primary.Store(true)
		m.loading.Store(false)
		w.m.wait(w.t, ref, 2*time.Second, "ready", ready)
		test(w, m, ref)
	})
}

func claims(s object.PodStatus) bool  { return s.Primary }
func noClaim(s object.PodStatus) bool { return !s.Primary }

func TestReplicaIsReadyAndQuietUntilItIsPromoted(t *testing.T) {
	withMember(t, func(w *world, m *databaseRuntime, ref object.Ref) {
		m.loading.Store(false)
		s := w.m.wait(w.t, ref, 2*time.Second, "ready", ready)
		reports := len(w.m.past(ref))
		time.Sleep(time.Minute)
		if s.Primary || s.Message+s.Containers[0].Message != "" || len(w.m.past(ref)) != reports {
			t.Errorf("a replica reports %+v", w.m.past(ref)[reports-1:])
		}
		m.primary.Store(true)
		w.m.wait(w.t, ref, rolePeriod+time.Second, "promoted", claims)
		m.primary.Store(false)
		time.Sleep(rolePeriod + time.Second)
		if !w.m.status(ref).Primary {
			t.Error("one failure has ended the claim")
		}
		if s := w.m.wait(w.t, ref, rolePeriod, "demoted", noClaim); !s.Ready {
			t.Error("the demotion has ended the readiness")
		}
	})
}

func TestStartingPrimaryNeverLooksLikeAReplica(t *testing.T) {
	withPrimary(t, func(w *world, _ *databaseRuntime, ref object.Ref) {
		w.r.Kill(w.running()[0].ID, 1, false)
		w.m.wait(w.t, ref, time.Second/2, "without a claim", noClaim)
		w.m.wait(w.t, ref, time.Minute, "ready", ready)
		if slices.ContainsFunc(w.m.past(ref), func(s object.PodStatus) bool { return s.Ready && !s.Primary }) {
			t.Errorf("the pod was ready without its claim: %+v", w.m.past(ref))
		}
	})
}

func TestClaimOutlastsAgentsUntilTheHandover(t *testing.T) {
	withPrimary(t, func(w *world, m *databaseRuntime, ref object.Ref) {
		since := len(w.m.past(ref))
		w.stop()
		w.start()
		time.Sleep(rolePeriod)
		w.m.stop(ref)
		time.Sleep(rolePeriod)
		w.stop()
		w.start()
		time.Sleep(rolePeriod)
		if reports := w.m.past(ref)[since:]; slices.ContainsFunc(reports, noClaim) {
			t.Errorf("the claim was dropped: %+v", reports)
		}
		m.primary.Store(false)
		w.m.wait(w.t, ref, 3*rolePeriod, "demoted before it has stopped", noClaim)
	})
}

func TestPrimaryProbeRunsUntilTheContainerHasStopped(t *testing.T) {
	withPrimary(t, func(w *world, m *databaseRuntime, ref object.Ref) {
		w.m.stop(ref)
		m.primary.Store(false)
		w.m.wait(w.t, ref, 3*rolePeriod, "demoted", noClaim)
		m.primary.Store(true)
		w.m.wait(w.t, ref, 2*rolePeriod, "promoted", claims)
		if s := w.m.wait(w.t, ref, time.Minute, "stopped", phase(object.PodStopped)); s.Primary {
			t.Error("a stopped pod claims the role")
		}
	})
}

func TestClaimEndsWithAContainerThatNoAgentWatched(t *testing.T) {
	withPrimary(t, func(w *world, _ *databaseRuntime, ref object.Ref) {
		w.stop()
		w.r.Kill(w.running()[0].ID, 1, false)
		w.start()
		w.m.wait(w.t, ref, time.Second/2, "without a claim", noClaim)
	})
}
