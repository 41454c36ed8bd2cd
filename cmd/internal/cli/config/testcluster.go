package config

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/parallel"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/cmd/internal/stacks/desired"
	"github.com/berthdev/berth/cmd/internal/version"
	"github.com/berthdev/berth/hcl"
	"github.com/berthdev/berth/planner"
)

// testCluster is a cluster in memory: the masters' state, with their controllers and scheduler
// running in virtual time, and simulated nodes.
type testCluster struct {
	store *state.Store
	types hcl.Types
	now   time.Time
	// timeline runs the cluster of a file that has a clock. Without one, an apply lasts until nothing more happens.
	timeline *planner.Timeline
}

func newTestCluster(nodes []*object.Node, now time.Time) (*testCluster, error) {
	w := &testCluster{store: state.New(), now: now}
	c := object.Changeset{Author: "test", Reason: "given nodes", Time: now}
	for _, n := range nodes {
		c.Create(n.Clone())
	}
	network, err := object.FoundNetwork(object.NetworkSpec{})
	if err != nil {
		return nil, err
	}
	c.Create(network)
	_, err = w.store.Apply(1, c)
	return w, err
}

// readObject returns an object for data blocks.
func readObject(v *state.Snapshot, ref object.Ref) (object.Object, error) {
	if o, ok := v.Get(ref); ok {
		return o, nil
	}
	e := object.Errorf(object.CodeNotFound, ref, "does not exist")
	e.Hint = "The test has it only if a given configuration or an earlier run declares it."
	return nil, e
}

// declared returns the objects of a kind that a stack declares.
func (w *testCluster) declared(stack string, k object.Kind) ([]object.Object, error) {
	var out []object.Object
	for o := range w.store.Snapshot().List(k, state.OfStack(stack)) {
		if o.Head().Owner.IsZero() {
			out = append(out, o)
		}
	}
	return out, nil
}

// planner returns what makes plans as the masters do.
func (w *testCluster) planner() *planner.Planner {
	v := w.store.Snapshot()
	return &planner.Planner{
		State: v, Now: w.now, Version: version.Current, Each: parallel.Each, Types: &w.types, Reveal: revealGiven,
		Digest: func(text string) string {
			digest := sha256.Sum256([]byte(text)) // which stays in this process, like the value
			return hex.EncodeToString(digest[:])
		},
		Forecast: func(p *object.Plan) (object.Forecast, error) {
			return planner.Forecast(v.Fork(), p, w.now, planner.DefaultNodes, parallel.Each), nil
		},
	}
}

// plan returns the plan that berth plan would make.
func (w *testCluster) plan(cfg *hcl.Configuration) (*object.Plan, object.Diagnostics) {
	d, m := desired.Of(cfg), w.planner()
	m.KnownTypes = cfg.Types
	return withDiagnostics(m, &plan.Request{Desired: &d})
}

func nodeRefs(names []string) []object.Ref {
	refs := make([]object.Ref, len(names))
	for i, name := range names {
		refs[i] = object.Ref{Kind: object.KindNode, Name: name}
	}
	return refs
}

// drain returns the plan that berth plan drain would make.
func (w *testCluster) drain(nodes []string) (*object.Plan, object.Diagnostics) {
	return withDiagnostics(w.planner(), &plan.Request{Operation: &object.Operation{Name: object.OperationDrain, On: nodeRefs(nodes)}})
}

// loss returns the plan that berth plan node-loss would make. masters are the nodes whose machines run one.
func (w *testCluster) loss(ctx context.Context, run *hcl.TestRun, masters []string) (*object.Plan, object.Diagnostics) {
	m := w.planner()
	p, found := withDiagnostics(m, &plan.Request{Operation: &object.Operation{Name: object.OperationNodeLoss, On: nodeRefs(run.Lose), Loss: run.Loss}})
	if p == nil {
		return nil, found
	}
	var c planner.LossCluster
	for _, ref := range nodeRefs(masters) {
		n, ok := state.Find[*object.Node](m.State, ref)
		c.Masters = append(c.Masters, planner.LossMaster{Name: ref.Name, Nodes: []string{ref.Name}, Down: !ok || n.Status.Condition == object.NodeLost})
	}
	var problem string
	switch err := m.AddLoss(ctx.Err, p, c); {
	case err != nil:
		problem = err.Error() + "."
	case run.Loss.MaxOutage != nil && len(p.Loss.Verdicts) == 0:
		problem = "The cluster has no site or service for max_outage to check. Apply the configuration first, with a given block or an earlier run."
	case run.Apply && p.Loss.Scenarios[0].NoMajority:
		problem = "The masters would lose their majority, so the test cannot continue from this loss. Remove command = \"apply\"."
	default:
		return p, p.Warnings
	}
	return nil, object.Diagnostics{{Severity: object.SeverityError, Summary: "The operation fails", Detail: problem}}
}

// withDiagnostics returns a plan with its warnings, or the mistakes because of which there is none.
func withDiagnostics(m *planner.Planner, req *plan.Request) (*object.Plan, object.Diagnostics) {
	p, err := m.Make(req)
	if err == nil {
		return p, p.Warnings
	}
	if e := new(object.Error); errors.As(err, &e) && e.Diagnostics.HasErrors() {
		return nil, e.Diagnostics
	}
	summary := "No plan"
	if req.Operation != nil {
		summary = "The operation fails"
	}
	return nil, object.Diagnostics{{Severity: object.SeverityError, Summary: summary, Detail: err.Error() + "."}}
}

// apply applies a plan and waits, in virtual time, until the rollout ends. Runs of the jobs in fail
// end with an error. It returns a message if the rollout does not succeed.
func (w *testCluster) apply(p *object.Plan, fail ...object.Ref) (summary, detail string) {
	if n := len(p.Forecast.Unplaced); n > 0 && p.Operation == nil { // berth apply refuses it
		u := p.Forecast.Unplaced[0]
		return "A pod fits on no node", u.Pod.Name + ": " + u.Reason + ". Nothing was applied. " + u.Advice() + ", or give the test larger nodes."
	}
	var end planner.SimulationResult
	if w.timeline == nil {
		end = planner.Simulate(w.store, p, w.now, failingNodes(fail), parallel.Each)
	} else {
		end.Outcome, end.Reason = w.timeline.Apply(p, failingNodes(fail))
		end.At = w.timeline.Now()
	}
	w.now = end.At
	if end.Outcome != planner.OutcomeHealthy {
		return "The apply fails", "It is " + end.Outcome + ": " + end.Reason + "."
	}
	return "", ""
}
