package hcl

import "github.com/berthdev/berth/cluster/object"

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
