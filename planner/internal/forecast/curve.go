package forecast

import (
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// Limits for the readiness in a forecast, so that plans of ten thousand small deployments stay
// small.
const (
	mostCurves  = 1000 // workloads
	curvePoints = 200  // of one workload
)

// countUpdated counts the workload's ready pods that were started since the apply.
func (b *recorder) countUpdated(w *workload, pod object.Ref, before, after *object.Pod) {
	if isServing(before) == isServing(after) || b.placed[pod].Node == "" {
		return
	}
	if isServing(after) {
		w.updated++
	} else {
		w.updated--
	}
}

// addPoint adds the current readiness to the workload's curve. Changes at the same moment become
// one point.
func (w *workload) addPoint(at time.Duration) {
	p := object.ReadinessPoint{At: object.Duration(at.Truncate(time.Millisecond)), Ready: w.ready, Want: w.want, Updated: w.updated}
	if len(w.points) == 0 && p.At > 0 {
		w.points = append(w.points, w.before)
	}
	if n := len(w.points); n > 0 && w.points[n-1].At == p.At {
		w.points = w.points[:n-1]
	}
	if n := len(w.points); n > 0 {
		last := w.points[n-1]
		if last.At = p.At; last == p {
			return
		}
	}
	w.points = append(w.points, p)
}

// curves returns the readiness over time of all workloads whose pods start or stop, ordered by
// workload; if there are too many, of those with the most pods. Unchanged daemon sets get one
// point, since only the nodes determine how many pods they have.
func (b *recorder) curves() []object.ReadinessCurve {
	var out []object.ReadinessCurve
	for r, w := range b.workloads {
		if w.watched {
			out = append(out, object.ReadinessCurve{Workload: r, Points: w.points})
		} else if r.Kind.PerNode() && !w.gone && !b.allStacks {
			out = append(out, object.ReadinessCurve{Workload: r, Points: []object.ReadinessPoint{w.before}})
		}
	}
	out = object.LargestCurves(out, mostCurves)
	for i := range out {
		out[i] = out[i].Thin(curvePoints)
	}
	return out
}
