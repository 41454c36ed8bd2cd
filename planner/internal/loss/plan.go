package loss

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/planner/internal/forecast"
)

// mostNamed is how many verdicts a message lists.
const mostNamed = 5

// Exceeding describes the verdicts that do not promise service within a limit, or returns "".
func Exceeding(r *object.LossReport, limit time.Duration) string {
	allowed := object.LossVerdict{Outcome: object.LossBack, Seconds: int(limit / time.Second)}
	over := slices.DeleteFunc(slices.Clone(r.Verdicts), func(v object.LossVerdict) bool { return v.Compare(allowed) <= 0 })
	var lines []string
	for _, v := range over[:min(len(over), mostNamed)] {
		subject := v.Ref.Address()
		if v.Ref.Namespace != object.DefaultNamespace {
			subject = v.Ref.Namespace + "/" + subject
		}
		same := func(x object.LossVerdict) bool { return x.Ref == v.Ref && x.Compare(v) == 0 }
		if i := slices.IndexFunc(r.Scenarios, func(s object.LossScenario) bool { return slices.ContainsFunc(s.Affected, same) }); i >= 0 {
			subject += " without " + r.Scenarios[i].Name()
		}
		lines = append(lines, fmt.Sprintf("%s: %s (%s).", subject, v.Summary(), v.Cause))
	}
	if more := len(over) - mostNamed; more > 0 {
		lines = append(lines, fmt.Sprintf("The same applies to %d more.", more))
	}
	return strings.Join(lines, "\n")
}

// Correct removes from the forecast of a loss what its scenario contradicts. That forecast knows only nodes and pods.
func Correct(f *object.Forecast, s *object.LossScenario) {
	outcomes := map[object.Ref]object.LossOutcome{}
	for _, v := range s.Affected {
		outcomes[v.Ref] = v.Outcome
	}
	f.Gaps = slices.DeleteFunc(f.Gaps, func(g object.Gap) bool { return g.Lasting && outcomes[g.Ref] == object.LossUnknown })
	copied := map[object.Ref]bool{}
	for _, d := range s.Data {
		copied[d.Volume] = d.Copies > 0
	}
	f.AtRisk = slices.DeleteFunc(f.AtRisk, func(c object.DataChange) bool { return copied[c.Volume] })
	for i := range f.Lowest {
		f.Lowest[i].Unserved = 0 // a service that selects only the lost member leaves the others ready
	}
	if !s.NoMajority {
		return
	}
	for i := range f.Gaps {
		f.Gaps[i].Lasting = true
	}
	*f = object.Forecast{
		Index: f.Index, Outcome: forecast.OutcomeUnfinished, Complete: true, Reason: "the masters have no majority, so no pod is replaced",
		Unchanged: f.Unchanged, Unplaced: f.Unplaced, Lowest: f.Lowest, Gaps: f.Gaps, AtRisk: f.AtRisk,
	}
}
