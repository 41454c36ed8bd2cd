package apply

import (
	"context"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/timing"
	"github.com/berthdev/berth/cmd/internal/machines"
)

// agentStart records that a step has started a node's agent. The masters may still have the status of the previous one.
type agentStart struct {
	newVersion string    // set if the step has changed the version
	answered   time.Time // since when the agent has answered without a gap
}

// hasReported reports whether a node's status is from its new agent. The masters store no heartbeats, so without a new
// version the evidence is that the agent has run for the time after which they would mark it as silent.
func (s *agentStart) hasReported(n *object.Node, answers bool, now time.Time) bool {
	if !answers {
		s.answered = time.Time{}
		return false
	}
	if s.newVersion != "" {
		return n.Status.Version == s.newVersion
	}
	if s.answered.IsZero() {
		s.answered = now
	}
	return now.Sub(s.answered) >= timing.Suspicion
}

// gate waits until a gate of a step is open.
func (r *run) gate(ctx context.Context, gate machines.Gate, step *machines.Step) error {
	if gate == "" {
		return nil
	}
	err := r.await(ctx, func(ctx context.Context) ([]string, error) {
		c, nodes, err := r.api.health(ctx)
		if err != nil {
			return nil, err
		}
		if waits := r.plan.Waits(gate, step, c); len(waits) > 0 && len(r.started) == 0 {
			return waits, nil
		}
		// Nodes learn the addresses of new masters from the answers to their reports.
		if gate == machines.GateAll && retiresMaster(step) && time.Since(r.lastJoin) < timing.Suspicion {
			return []string{"the nodes may not know all masters yet"}, nil
		}
		// The leader needs some seconds to notice a failure, so the members have to answer themselves.
		r.api.confirmMasters(ctx, c.Masters)
		if gate == machines.GateAll || len(r.started) > 0 {
			err = r.confirmNodes(ctx, c.Nodes, nodes)
		}
		return r.plan.Waits(gate, step, c), err
	})
	return withHint(err, machines.GateAdvice)
}

func retiresMaster(step *machines.Step) bool {
	return step.Roles.Master && (step.Kind == machines.StepStop || step.Kind == machines.StepRemove)
}

// confirmMasters leaves only those masters alive that answer a linearizable read, for which they have to be current.
func (a *api) confirmMasters(ctx context.Context, masters []object.Master) {
	errs := concurrently(masters, func(m object.Master) error {
		if !m.Alive {
			return nil
		}
		_, err := a.direct[m.API].Get(ctx, networkRef)
		return err
	})
	for i, err := range errs {
		if err != nil {
			masters[i].Alive = false
		}
	}
}

// confirmNodes marks the nodes as silent whose agents do not answer now, or have not reported since their start.
func (r *run) confirmNodes(ctx context.Context, nodes []machines.Node, objects []*object.Node) error {
	usage, err := r.api.Usage(ctx, client.ListOptions{}, false)
	if err != nil {
		return err
	}
	answers := map[string]bool{}
	for _, u := range usage.Nodes {
		answers[u.Node] = !u.Time.IsZero()
	}
	for i, n := range objects {
		confirmed := answers[n.Name]
		if start := r.started[n.Name]; start != nil {
			confirmed = start.hasReported(n, confirmed, time.Now())
		}
		if !confirmed {
			nodes[i].Silent = true
		}
	}
	return nil
}
