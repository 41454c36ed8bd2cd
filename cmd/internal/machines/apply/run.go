package apply

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/machines"
	"github.com/berthdev/berth/cmd/internal/machines/host"
)

// Execution is what Run needs from its command.
type Execution struct {
	Progress io.Writer
	// Timeout limits each wait: for a gate, for a drained node to be spared, and for a machine to reboot.
	Timeout time.Duration
	// AllowDegraded lets drains begin during a rollout, and while DNS leads to the node.
	AllowDegraded bool
	// Store is needed only for a recovery.
	Store host.Store
	// Operate applies the plan of a drain or rebalance, and waits until its pods and volumes have moved.
	Operate func(ctx context.Context, cl *client.Client, p *object.Plan, allowOutage bool) error
	// Created is called with the ID of a new cluster, before any machine joins it.
	Created func(clusterID string)
	// MastersChanged is called after a master was added or removed.
	MastersChanged func(context.Context)
}

// run is one execution of a plan.
type run struct {
	*Fleet
	Execution
	plan *machines.Plan

	started map[string]*agentStart // by node
	// lastJoin is the latest time at which a master can have joined, also in an interrupted apply.
	lastJoin time.Time
	printing sync.Mutex
}

// Run runs the steps of an approved plan with the context that Lock has returned. It stops at the first failure, and
// returns the steps that are complete.
func (f *Fleet) Run(ctx context.Context, p *machines.Plan, e Execution) ([]machines.Step, error) {
	r := &run{Fleet: f, Execution: e, plan: p, started: map[string]*agentStart{}, lastJoin: time.Now()}
	installs := 0
	for installs < len(p.Steps) && p.Steps[installs].Kind == machines.StepInstall {
		r.announce(installs)
		installs++
	}
	if err := r.install(ctx, p.Steps[:installs]); err != nil {
		return nil, withHint(cmp.Or(context.Cause(ctx), err), continueAdvice)
	}
	for i := installs; i < len(p.Steps); i++ {
		if err := r.step(ctx, i); err != nil {
			return p.Steps[:i], err
		}
	}
	return p.Steps, nil
}

// step runs the step at an index between its gates.
func (r *run) step(ctx context.Context, index int) error {
	step := &r.plan.Steps[index]
	if err := r.gate(ctx, step.Before, step); err != nil {
		return r.failure(ctx, "before", index, err)
	}
	r.announce(index)
	if err := r.do(ctx, step); err != nil {
		return r.failure(ctx, "in", index, withHint(err, continueAdvice))
	}
	if err := r.gate(ctx, step.After, step); err != nil {
		return r.failure(ctx, "after", index, err)
	}
	changesMembers := slices.Contains([]machines.Kind{machines.StepCreate, machines.StepRecover, machines.StepJoin, machines.StepLeave}, step.Kind)
	if changesMembers && step.Roles.Master {
		r.MastersChanged(ctx)
	}
	return nil
}

func (r *run) announce(index int) {
	fmt.Fprintf(r.Progress, "[%d/%d] %s ...\n", index+1, len(r.plan.Steps), &r.plan.Steps[index])
}

// note adds a line to the progress of the current step.
func (r *run) note(format string, args ...any) {
	fmt.Fprintf(r.Progress, "  "+format+"\n", args...)
}

// reporting returns a machine whose long steps add lines to the progress.
func (r *run) reporting(m *machine) *host.Host {
	h := m.host()
	h.Progress = func(message string) {
		r.printing.Lock()
		defer r.printing.Unlock()
		r.note("%s: %s", m.Name, message)
	}
	return h
}
