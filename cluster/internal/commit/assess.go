package commit

import (
	"errors"
	"slices"

	"github.com/berthdev/berth/cluster/internal/caller"
	"github.com/berthdev/berth/cluster/internal/edit"
	"github.com/berthdev/berth/cluster/internal/environment"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
)

// Assess adds to a plan with its forecast what the rules would say of it: the guards that it breaks, the
// verdicts of policies, the rights that its author lacks, and the freezes and sequences that hold it up.
func (m *Committer) Assess(r caller.Reader, p *object.Plan) (err error) {
	v, may := r.State, r.May
	var c object.Changeset // of an operation
	if p.Operation == nil {
		if checkSequences(v, p) != nil { // it takes the place of no rollout
			p.Warnings = slices.DeleteFunc(p.Warnings, func(d object.Diagnostic) bool { return d.Finding == plan.FindingReplacesRollout })
		}
		p.Warnings = append(p.Warnings, may.Diagnostics(sequenceWarnings(v, p))...)
	} else if c, err = edit.Operation(v, p); err != nil {
		return err
	}
	p.OperationChanges = readableChanges(r, operationChanges(v, &c))
	p.Broken = breaches(v, may, p, &p.Forecast, p.Guards)
	if p.Verdicts, err = m.evaluatePolicies(v, &c, p, r.Who.Author()); err != nil {
		return err
	}
	for i := range p.Verdicts {
		p.Verdicts[i].Message = may.Text(p.Verdicts[i].Message)
	}
	p.Missing, p.Freezes = nil, nil
	if p.Operation != nil && !p.Operation.Applicable() {
		return nil
	}
	if !may.All() && !p.Empty() {
		for _, x := range missingRights(may, v, &c, p) {
			p.Missing = append(p.Missing, x.Planned(may.Name()))
		}
	}
	if !may.All() && !p.Empty() && len(p.Missing) == 0 {
		for _, x := range environment.Authorize(v, may, p) {
			p.Missing = append(p.Missing, x.Planned(may.Name()))
		}
	}
	if all := freezes(v); len(all) > 0 {
		p.Freezes = object.Freezing(all, touchedObjects(v, &c, p), p.Time)
	}
	p.Warnings = append(p.Warnings, object.Warnings(p.Freezes)...)
	return nil
}

// sequenceWarnings returns checkSequences as a warning: a plan can be made, but not applied yet.
func sequenceWarnings(v *state.Snapshot, p *object.Plan) object.Diagnostics {
	e := new(object.Error)
	if !errors.As(checkSequences(v, p), &e) {
		if r, ok := v.NewestRevision(p.Stack); ok && r.RollsInSequence() && !p.Empty() {
			return object.Diagnostics{{Severity: object.SeverityWarning, Summary: "Leaves a release of several stacks", Address: r.Name,
				Detail: "The other stacks continue without " + p.Stack + ". If they fail or are aborted, this stack is not reverted with them."}}
		}
		return nil
	}
	return object.Diagnostics{{Severity: object.SeverityWarning, Summary: "The plan cannot be applied yet", Address: e.Ref.Name, Detail: "Revision " + e.Ref.Name + " " + e.Message + ". " + e.Hint}}
}
