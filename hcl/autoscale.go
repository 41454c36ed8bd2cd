package hcl

import (
	"github.com/hashicorp/hcl/v2"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/hcl/internal/syntax"
)

// warnOfIgnoredReplicas warns about replicas beside an autoscale block.
func (d *declaration) warnOfIgnoredReplicas(r *run) {
	for _, in := range d.instances {
		if object.AutoscaleOf(in.object) == nil {
			continue
		}
		if rollout, _ := in.object.(object.Workload).Rollout(); *rollout.Replicas != 1 {
			r.warn(d, "replicas is ignored", "The autoscale block chooses the number of pods. Remove replicas, and use min for the lowest number.")
			return
		}
	}
}

// isUnset reports whether an attribute is missing or null.
func isUnset(a *syntax.Attribute, ctx *hcl.EvalContext) bool {
	if a == nil {
		return true
	}
	v, diags := a.Value(ctx) // the decoder reports the errors
	return !diags.HasErrors() && v.IsNull()
}
