package monitor

import "github.com/berthdev/berth/cluster/object"

var noPrimary = metric("berth_workload_without_primary", "1 if a stateful set with a primary probe has ready members, but no primary.", workloadLabels...)

func primary(out sink, w object.Workload, labels []string) {
	if set, ok := w.(*object.StatefulSet); ok && set.Spec.Pod.PrimaryProbe() != nil {
		out.flag(noPrimary, !set.Status.NoPrimarySince.IsZero(), labels...)
	}
}
