package master

import (
	"maps"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/internal/nodereport"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/cluster/timing"
)

// silenceCase has the nodes a, b and c. They report at second 0, and then every five seconds unless they are away.
type silenceCase struct {
	away        map[string]int // until which second
	zones       map[string]string
	unreachable string // from the nodes that report

	silent, lost map[string]int // the second at which that is first written
}

func TestSilenceOfNodes(t *testing.T) {
	const forever = 1000
	for name, c := range map[string]silenceCase{
		"one node dies": {
			away:   map[string]int{"a": forever},
			silent: map[string]int{"a": 9}, lost: map[string]int{"a": 31},
		},
		"one node pauses": {
			away:   map[string]int{"a": 20},
			silent: map[string]int{"a": 9},
		},
		"a lost node returns": {
			away:   map[string]int{"a": 60},
			silent: map[string]int{"a": 9}, lost: map[string]int{"a": 31},
		},
		"all return one after another": {
			away:   map[string]int{"a": 100, "b": 105, "c": 115},
			silent: map[string]int{"a": 31, "b": 31, "c": 31},
		},
		"all but one return": {
			away:   map[string]int{"a": 100, "b": 100, "c": forever},
			silent: map[string]int{"a": 31, "b": 31, "c": 31}, lost: map[string]int{"c": 114},
		},
		"most stay silent": {
			away:   map[string]int{"a": forever, "b": forever},
			silent: map[string]int{"a": 31, "b": 31}, lost: map[string]int{"a": 301, "b": 301},
		},
		"the largest zone dies": {
			away: map[string]int{"a": forever, "b": forever}, zones: map[string]string{"a": "east", "b": "east", "c": "west"},
			silent: map[string]int{"a": 9, "b": 9}, lost: map[string]int{"a": 31, "b": 31},
		},
		"the last node confirms the loss": {
			away: map[string]int{"a": forever, "b": forever}, unreachable: "a,b",
			silent: map[string]int{"a": 9, "b": 9}, lost: map[string]int{"a": 31, "b": 31},
		},
	} {
		t.Run(name, c.run)
	}
}

func (c silenceCase) run(t *testing.T) {
	start := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	names := []string{"a", "b", "c"}
	var nodes []object.Object
	for _, name := range names {
		nodes = append(nodes, &object.Node{
			Meta:   object.Meta{Kind: object.KindNode, Name: name, CreatedAt: start, Labels: map[string]string{"zone": c.zones[name]}},
			Status: object.NodeStatus{Condition: object.NodeReady, Network: object.NodeNetwork{Unreachable: c.unreachable}},
		})
	}
	store := state.Load(1, nodes)
	write := func(changes object.Changeset) {
		if _, err := store.Apply(store.Snapshot().Index()+1, changes); err != nil {
			t.Fatal(err)
		}
	}
	beats := heartbeats{heard: map[string]heartbeat{}}
	limits := silenceLimits{heartbeat: timing.Heartbeat, timeout: timing.NodeTimeout, suspects: true}
	silent, lost := map[string]int{}, map[string]int{}
	for second := 1; second < 400; second++ {
		now := start.Add(time.Duration(second) * time.Second)
		for _, name := range names {
			if second%5 != 0 || second < c.away[name] {
				continue
			}
			beats.record(name, 0, now)
			report := object.Changeset{Time: now}
			nodereport.Write(store.Snapshot(), &report, nodereport.Sender{Node: name, Format: object.Format}, object.Report{}, object.Format)
			write(report)
			n, _ := state.Find[*object.Node](store.Snapshot(), object.Ref{Kind: object.KindNode, Name: name})
			if n.Status.Condition != object.NodeReady || !n.Status.SilentSince.IsZero() {
				t.Fatalf("after its report at %d s, node %s has the status %+v", second, name, n.Status)
			}
		}
		for _, changes := range beats.conditionChanges(store.Snapshot(), now, start, limits) {
			write(changes)
			n := changes.Changes[0].Object.Object.(*object.Node)
			if n.Status.Condition == object.NodeLost {
				lost[n.Name] = second
			} else {
				silent[n.Name] = second
			}
		}
	}
	if !maps.Equal(silent, c.silent) || !maps.Equal(lost, c.lost) {
		t.Errorf("silent at %v and lost at %v, want %v and %v", silent, lost, c.silent, c.lost)
	}
}
