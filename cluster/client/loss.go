package client

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
)

// dropLossOptions rewrites the request for a node-loss for masters that give no verdicts. It returns an error if the
// request needs them.
func dropLossOptions(r *plan.Request) error {
	o := *r.Operation
	if len(o.On) == 0 || o.Loss.MaxOutage != nil || o.Loss.Zones || len(o.Loss.Masters) > 0 {
		return &object.Error{Code: object.CodeInvalid, Message: "these masters run an earlier release, which gives no verdicts for the loss of machines",
			Hint: "Upgrade the masters, or name a node and omit --max-outage and --zones."}
	}
	o.Loss = nil
	r.Operation = &o
	r.Options.Warnings = append(slices.Clone(r.Options.Warnings), object.Diagnostic{Severity: object.SeverityWarning, Summary: "The plan has no verdicts",
		Detail: "These masters run an earlier release, whose forecast leaves out their majority, the entrance and dependencies."})
	return nil
}
