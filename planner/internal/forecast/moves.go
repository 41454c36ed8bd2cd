package forecast

import (
	"cmp"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// The speeds of a move that forecasts assume. The first is that of a network with 1 Gbit/s. In the pause,
// both nodes read the files that have changed.
const (
	copySpeed    = 110 << 20
	compareSpeed = 500 << 20
	roundTime    = 500 * time.Millisecond
)

func timeFor(size object.Bytes, speed float64) time.Duration {
	return (roundTime + time.Duration(float64(size)/speed*float64(time.Second))).Round(tick)
}

func copyTime(x *object.PersistentVolume) time.Duration {
	return timeFor(x.Status.Data.Total(), copySpeed)
}

func finishTime(x *object.PersistentVolume) time.Duration {
	if x.Spec.Source.Remote { // other nodes may have written it, so every file is compared
		return timeFor(x.Status.Data.Used, copySpeed)
	}
	return timeFor(x.Status.Data.Changing, compareSpeed)
}

// dueCopy is a step of a move that its target will report.
type dueCopy struct {
	volume object.Ref
	step   string
	at     time.Time
}

// scheduleCopies schedules the work that the targets of moves have got. The volumes of one node are copied in turn.
func (r *simulation) scheduleCopies() {
	v := r.fork.Snapshot()
	for x := range v.MovingVolumes() {
		m := x.Spec.Move
		done, _ := x.Copied()
		if m.Step() == "" || done || slices.ContainsFunc(r.copies, func(c dueCopy) bool { return c.volume == x.Ref() && c.step == m.Step() }) {
			continue
		}
		took := finishTime(x)
		if m.Phase != object.MoveFinishing {
			took = copyTime(x)
			for p := range v.PodsMounting(x.Ref()) {
				r.nodes.prepull(v, m.To.Node, object.ImagesOf(v.WithTemplate(p)), r.now)
			}
		}
		r.copies = append(r.copies, dueCopy{x.Ref(), m.Step(), r.now.Add(took)})
	}
	slices.SortStableFunc(r.copies, func(a, b dueCopy) int { return a.at.Compare(b.at) })
}

// prepull lets a node pull images before its pods need them.
func (f *fleet) prepull(v *state.Snapshot, node string, images []string, now time.Time) {
	f.findImages(v, node, &object.Pod{})
	for _, image := range images {
		if _, ok := f.images[node][image]; !ok {
			f.images[node][image] = now
		}
	}
}

// reportCopies reports the steps of moves that are done by now.
func (r *simulation) reportCopies() {
	for len(r.copies) > 0 && !r.copies[0].at.After(r.now) {
		due := r.copies[0]
		r.copies = r.copies[1:]
		x, ok := state.Find[*object.PersistentVolume](r.fork.Snapshot(), due.volume)
		if !ok || x.Spec.Move.Step() != due.step {
			continue
		}
		status := x.Status
		status.Copy = &object.VolumeData{Done: due.step}
		if setStatus(r, x, &status) && r.log.scope[x.Ref()] {
			r.log.last = max(r.log.last, r.now.Sub(r.from))
		}
	}
}

// isCopying reports whether a volume of the plan is being copied.
func (r *simulation) isCopying() bool {
	return slices.ContainsFunc(r.copies, func(c dueCopy) bool { return r.log.scope[c.volume] })
}

// addMoves adds the volumes that an operation moves, and the workloads whose pods mount them.
func (s scope) addMoves(v *state.Snapshot, o *object.Operation) {
	for i := range o.Moves {
		s[o.Moves[i].Volume] = true
		for p := range v.PodsMounting(o.Moves[i].Volume) {
			if !p.Over() {
				s[v.WorkloadOf(p)] = true
			}
		}
	}
}

// addMoves adds how the moves of an operation have gone to its forecast.
func addMoves(before, after *state.Snapshot, o *object.Operation, f *object.Forecast) {
	if o == nil {
		return
	}
	for i := range o.Moves {
		was, known := state.Find[*object.PersistentVolume](before, o.Moves[i].Volume)
		x, ok := state.Find[*object.PersistentVolume](after, o.Moves[i].Volume)
		if !known || !ok || x.Spec.Move == nil {
			continue
		}
		m := x.Spec.Move
		out := object.MoveForecast{Volume: x.Ref(), From: m.From.OnDisk(), To: m.To.OnDisk(), Size: was.Status.Data.Total(), Copy: object.Duration(copyTime(was)), Pause: m.Pause}
		if class := object.ClassName(m.To.Class); class != object.ClassName(m.From.Class) {
			out.Class = class
		}
		switch {
		case m.Phase == object.MoveFailed:
			out.Problem = "would fail: " + m.Message
			f.Outcome, f.Reason = OutcomeFailed, "the move of "+x.Ref().String()+" "+out.Problem
		case m.Active():
			out.Problem = cmp.Or(m.Message, "would not end")
			if f.Outcome == OutcomeHealthy {
				f.Outcome, f.Reason, f.Complete = OutcomeUnfinished, "the move of "+x.Ref().String()+" "+out.Problem, true
			}
		}
		f.Moves = append(f.Moves, out)
	}
}
