package forecast

import (
	"github.com/berthdev/berth/cluster/autoscale"
	"github.com/berthdev/berth/cluster/controller"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// addAutoscaled adds the number of pods that the forecast has assumed for each autoscaled workload of its scope, and
// how many would fit in the end. The forecast knows no load, so it does not run the autoscaler.
func (r *simulation) addAutoscaled(v *state.Snapshot, f *object.Forecast) {
	refs := scope{}
	for ref := range r.log.scope {
		if !ref.Kind.Rolls() {
			continue
		}
		if o, _ := v.Get(ref); object.AutoscaleOf(o) != nil {
			refs[ref] = true
		}
	}
	for _, ref := range sortedRefs(refs) {
		w, _ := state.Find[object.Workload](v, ref)
		a := object.AutoscaleOf(w)
		x := object.AutoscaleForecast{Workload: ref, Min: a.Min, Max: a.Max}
		x.Replicas, _ = w.Pods()
		x.Fit, x.Limit = autoscale.Fit(r.scheduler, controller.NewQuotas(v), v, w, a.Max)
		if t := *w.Template(); t.Preempt {
			modest := w.Clone().(object.Workload)
			t.Preempt = false
			modest.SetTemplate(t)
			free, _ := autoscale.Fit(r.scheduler, controller.NewQuotas(v), v, modest, x.Fit)
			x.ByPreemption = x.Fit - free
		}
		f.Autoscaled = append(f.Autoscaled, x)
	}
}
