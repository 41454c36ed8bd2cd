package simulation

import (
	"cmp"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// pauseWriters keeps the processes that write a volume from running until its task is done, as package agent does. It
// returns false while one of them is still ending.
func (w *world) pauseWriters(m *machine, x *object.PersistentVolume) bool {
	var writers []*process
	for _, p := range m.processes {
		if p.alive(w.now) && slices.ContainsFunc(p.writes, func(v writtenVolume) bool { return v.source == x.Spec.Source.ID }) {
			if p.stopped {
				return false
			}
			writers = append(writers, p)
		}
	}
	end := cmp.Or(w.stores.begun[x.Spec.Task.ID], w.now).Add(transferTime)
	if end.Before(w.now) {
		end = w.now
	}
	for _, p := range writers {
		if delay := end.Add(m.startTime).Sub(p.running); delay > 0 {
			p.running, p.ready, m.changed = p.running.Add(delay), p.ready.Add(delay), true
			m.wakeAt(w.now.Add(time.Millisecond), w.now) // to report it
			w.counts["pod paused"]++
		}
	}
	return true
}

// isPaused reports whether the node of a pod has been allowed to pause it, whatever it has reported so far.
func isPaused(v *state.Snapshot, p *object.Pod) bool {
	return slices.ContainsFunc(p.Spec.Volumes, func(m object.PodVolume) bool {
		x, ok := state.Find[*object.PersistentVolume](v, m.Ref(p.Namespace))
		return ok && !m.ReadOnly && x.HasTask() && x.Spec.Task.Pause
	})
}
