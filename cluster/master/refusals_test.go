package master

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/consensus"
	"github.com/berthdev/berth/cluster/controller"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// refusalLog counts the warnings about refusals.
type refusalLog struct{ atomic.Int64 }

func (c *refusalLog) Write(line []byte) (int, error) {
	if strings.Contains(string(line), "level=WARN") && strings.Contains(string(line), "an injected fault") {
		c.Add(1)
	}
	return len(line), nil
}

// refusedObjects returns the value of berth_refused_objects for an author.
func refusedObjects(t *testing.T, m *Master, author string) float64 {
	families, err := m.config.Metrics.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		for _, x := range f.GetMetric() {
			if f.GetName() == "berth_refused_objects" && x.GetLabel()[0].GetValue() == author {
				return x.GetGauge().GetValue()
			}
		}
	}
	return 0
}

// The leader loop isolates, shows and retries the refused write of a controller and a refused binding.
func TestLeaderIsolatesRefusedWrites(t *testing.T) {
	var log refusalLog
	m, err := Open(Config{
		Controllers: []controller.Controller{&mirror{name: "mirror", outputs: []object.Kind{object.KindConfigMap}}},
		Log:         slog.New(slog.NewTextHandler(&log, nil)),
		Consensus: consensus.Config{
			ID: "m1", RaftAddress: "m1:7401", APIAddress: "m1:7400", Storage: consensus.Memory(), Network: consensus.NewNetwork(),
			Bootstrap: []object.Master{{Name: "m1", Raft: "m1:7401", API: "m1:7400"}}, ElectionTimeout: 50 * time.Millisecond,
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = m.node.Close() })
	eventually(t, "it leads", m.node.Leading)

	pod := func(name string) *object.Pod {
		return &object.Pod{Meta: object.Meta{Kind: object.KindPod, Namespace: "default", Name: name}, Spec: object.PodSpec{Template: "t"}}
	}
	cs := object.Changeset{Author: "test"}
	for _, o := range []object.Object{
		&object.Node{Meta: object.Meta{Kind: object.KindNode, Name: "n1"}, Status: object.NodeStatus{Condition: object.NodeReady, Pods: 10}},
		&object.Template{Meta: object.Meta{Kind: object.KindTemplate, Namespace: "default", Name: "t"}},
		pod("bad"), pod("good"), configMap("in-bad", "1"), configMap("in-good", "1"),
	} {
		cs.Create(o)
	}
	if _, err := m.node.Propose(t.Context(), cs); err != nil {
		t.Fatal(err)
	}

	var healed atomic.Bool
	l := newLeader(m)
	l.commit = func(cs object.Changeset, done func(uint64, error)) {
		if !healed.Load() && slices.ContainsFunc(cs.Changes, func(c object.Change) bool {
			return (c.Ref.Name == "bad" || c.Ref.Name == "out-bad") && c.Part != object.PartStatus
		}) {
			done(0, object.Errorf(object.CodeInvalid, object.Ref{}, "an injected fault"))
			return
		}
		m.node.ProposeAsync(cs, done)
	}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() { defer close(ended); l.run(ctx) }()
	t.Cleanup(func() { cancel(); <-ended })

	find := func(name string) *object.Pod {
		p, _ := state.Find[*object.Pod](m.node.Snapshot(), pod(name).Ref())
		return p
	}
	eventually(t, "the others are served", func() bool { return find("good").Spec.Node == "n1" && value(m.node.Snapshot(), "out-good") == "1" })
	eventually(t, "the refusals are shown", func() bool {
		v := m.node.Snapshot()
		return v.RefusalOf(pod("bad").Ref()) != nil && v.RefusalOf(configMap("in-bad", "").Ref()) != nil &&
			strings.Contains(find("bad").Status.Message, "an injected fault") && refusedObjects(t, m, "scheduler") == 1 && refusedObjects(t, m, "mirror") == 1
	})
	healed.Store(true)
	eventually(t, "the writes succeed", func() bool { return find("bad").Spec.Node == "n1" && value(m.node.Snapshot(), "out-bad") == "1" })
	if n := log.Load(); n != 2 {
		t.Errorf("%d warnings, want 2", n)
	}
}

func TestWarningsAreLimited(t *testing.T) {
	var w warnings
	start := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		at       time.Duration
		repeated bool
		want     int
	}{{0, false, warningBurst}, {10 * time.Second, true, 0}, {warningPeriod, true, 1}} {
		n := 0
		for range 100 {
			if w.allow(&state.Refusal{At: start.Add(c.at), Repeated: c.repeated}) {
				n++
			}
		}
		if n != c.want {
			t.Errorf("after %s: %d warnings, want %d", c.at, n, c.want)
		}
	}
}
