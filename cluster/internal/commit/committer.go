package commit

import (
	"context"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/internal/admission"
	"github.com/berthdev/berth/cluster/internal/caller"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// Cluster is the replicated state, as the leader has it.
type Cluster interface {
	// Snapshot returns the current state.
	Snapshot() *state.Snapshot
	// Propose commits a changeset and returns the index of its entry.
	Propose(ctx context.Context, c object.Changeset) (uint64, error)
	// Format returns the current format, which every master knows.
	Format() int
	// Knows returns an error for what some master does not know yet.
	Knows(r object.Ref, v any) error
}

// Policies evaluates the policies for one request.
type Policies interface {
	// CheckPolicy returns the mistakes in a policy's source.
	CheckPolicy(*object.Policy) object.Diagnostics
	// Foresees reports whether a rule depends on the forecast of a plan.
	Foresees([]*object.Policy) bool
	// The last method returns the rules that a plan of the author violates.
	Judge(policies []*object.Policy, p *object.Plan, author string) ([]object.PolicyVerdict, error)
}

// Committer commits the writes of one request.
type Committer struct {
	Cluster  Cluster
	Grants   *caller.GrantCache
	Policies Policies // nil if policies are not evaluated
	Forecast func(ctx context.Context, v *state.Snapshot, p *object.Plan, now time.Time) (object.Forecast, error)
	Now      func() time.Time
	Version  string // of the masters, for hints

	// Outages returns those of some workloads that have too few ready pods without some nodes, and without the nodes
	// that do not report during the call.
	Outages func(ctx context.Context, without, workloads []object.Ref) (object.DrainOutages, error)
	// MajorityOutage returns an outage if the masters need the machines of some nodes for their majority.
	MajorityOutage func(ctx context.Context, without []object.Ref) object.DrainOutages
	// Built is called with each changeset of a submission, before the rules may refuse it.
	Built func(*object.Changeset)
}

// attempts limits how often a write is tried again after a conflict, if its author gave no version.
const attempts = 8

// Propose commits the changes that build makes for a snapshot. It calls build again after a conflict;
// an error of build ends the attempts. Writes of clients' objects go through Submit.
func (m *Committer) Propose(ctx context.Context, author, why string, build func(*state.Snapshot, *object.Changeset) error) (uint64, error) {
	for try := 1; ; try++ {
		v := m.Cluster.Snapshot()
		c := object.Changeset{Author: author, Reason: why, Time: m.Now().UTC()}
		if err := build(v, &c); err != nil {
			return 0, err
		}
		if c.Empty() {
			return v.Index(), nil
		}
		if try > 1 {
			// If the changeset conflicts with its own snapshot, the outdated version is one that the
			// client gave, and no further attempt can succeed.
			if _, err := v.Fork().Apply(v.Index()+1, c); err != nil {
				return 0, err
			}
		}
		index, err := m.Cluster.Propose(ctx, c)
		if err == nil {
			return index, nil
		}
		switch object.CodeOf(err) {
		case object.CodeConflict, object.CodeExists, object.CodeNotFound:
			if try < attempts && ctx.Err() == nil {
				continue
			}
		}
		return 0, err
	}
}

// Submission is a write that a client asks for.
type Submission struct {
	Reason string
	// Build adds the changes for the reader's snapshot to a changeset, which may have expectations
	// already. It is called again after a conflict.
	Build func(caller.Reader, *object.Changeset) error
	// Done reports whether an earlier request has made the write already; optional.
	Done func(*state.Snapshot) bool

	Refs   []object.Ref         // the objects that the request names, unless it has a plan
	Expect []object.Expectation // the versions that it depends on, unless it has a plan
	Off    []string             // the nodes of which it confirms that they are off
	Apply  *object.ApplyRequest // if it applies a sealed plan
	Aborts string               // the stack whose revision it aborts
	Result bool                 // it is the result of a work item

	Authorized  bool // the masters choose the changes, and Build checks the rights for them
	AllowOutage bool // it accepts the outages of a drain, unless it has a plan
}

// Submit commits a client's write if all rules admit it, and returns its index. After a conflict it builds
// the changeset and evaluates the rules again.
func (m *Committer) Submit(ctx context.Context, by caller.Request, sub Submission) (uint64, error) {
	return m.Propose(ctx, by.Author(), sub.Reason, func(v *state.Snapshot, c *object.Changeset) error {
		if sub.Done != nil && sub.Done(v) {
			return nil
		}
		w := &write{Submission: sub, by: by, v: v, r: m.Grants.Reader(by, v, m.Now()), c: c}
		if err := m.evaluate(ctx, w, onRequest, onPlan); err != nil {
			return err
		}
		if err := sub.Build(w.r, c); err != nil || c.Empty() {
			return err
		}
		recordSelfService(w)
		recordScopes(w)
		m.recordStartOrder(w)
		m.Built(c)
		w.r = m.Grants.Reader(by, v, m.Now()) // a view notes the grants that it uses, and only those for the changes are expected
		w.effect = admission.NewWrite(v, c)
		w.effect.Off = sub.Off
		if err := m.evaluate(ctx, w, onChanges); err != nil {
			return err
		}
		addReason(c, by.Reason)
		m.fitExpectations(c)
		return nil
	})
}

// scopedSince is the format that brought object.ScopedExpectation.
const scopedSince = 3

// fitExpectations replaces scoped expectations by those for their whole kinds while some master may not know
// them. The write then conflicts more often, but never less.
func (m *Committer) fitExpectations(c *object.Changeset) {
	if m.Cluster.Format() >= scopedSince {
		return
	}
	seen := map[object.Expectation]bool{}
	c.Expect = slices.Clip(c.Expect)
	for _, scoped := range c.ExpectWithin {
		if x := scoped.Unscoped(); !seen[x] {
			seen[x], c.Expect = true, append(c.Expect, x)
		}
	}
	c.ExpectWithin = nil
}

// addReason records the author's reason in a changeset: in the revision, or with the objects.
func addReason(c *object.Changeset, why string) {
	if why == "" {
		return
	}
	if c.Reason != "" {
		c.Reason += ": "
	}
	c.Reason += why
	for i := range c.Changes {
		if r, ok := c.Changes[i].Object.Object.(*object.Revision); ok && c.Changes[i].Op == object.OpCreate {
			n := *r
			n.Spec.Why = why
			c.Changes[i].Object.Object = &n
		}
	}
}
