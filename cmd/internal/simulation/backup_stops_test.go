package simulation

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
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

// backupKeepsAvailability holds for each write that stops or pauses ready pods for a backup, in the state that its
// author has seen: their workloads keep their budgets, and a set that lacks members keeps its majority.
func backupKeepsAvailability(v *state.Snapshot, c object.Changeset) error {
	stopping := stoppedForBackup(v, c)
	for _, pod := range stopping {
		w, ok := state.Find[object.Workload](v, v.WorkloadOf(pod))
		if !ok || serves(pod) == 0 || isPaused(v, pod) {
			continue
		}
		want, _ := w.Pods()
		before, after, writers := 0, 0, 0
		for p := range v.PodsFor(w.Ref()) {
			ready := serves(p)
			if isPaused(v, p) {
				ready = 0
			}
			if before += ready; slices.Contains(stopping, p) {
				writers++
			} else {
				after += ready
			}
		}
		if b := object.BudgetOf(w); b != nil && after < b.Least(want) {
			return fmt.Errorf("%s has %d ready pods without %s, and its budget requires %d", w.Ref(), after, pod.Name, b.Least(want))
		}
		if w.Ref().Kind == object.KindStatefulSet && after+writers < want && 2*before > want && 2*after <= want && pod.Spec.Ordinal < want {
			return fmt.Errorf("%s has %d of %d members ready without %s", w.Ref(), after, want, pod.Name)
		}
	}
	return nil
}

// stoppedForBackup returns the pods that a write stops for a backup, or lets their node pause.
func stoppedForBackup(v *state.Snapshot, c object.Changeset) (pods []*object.Pod) {
	for _, change := range c.Changes {
		switch x := change.Object.Object.(type) {
		case *object.Pod:
			if p, ok := state.Find[*object.Pod](v, x.Ref()); ok && strings.Contains(x.Spec.StopWhy, " backup") {
				pods = append(pods, p)
			}
		case *object.PersistentVolume:
			if stored, ok := v.Get(x.Ref()); ok && change.Part != object.PartStatus { // the state ignores the status of this write
				x = x.Clone().(*object.PersistentVolume)
				object.CopyStatus(x, stored)
			}
			for p := range v.PodsMounting(x.Ref()) {
				if x.HasTask() && x.Spec.Task.Pause && p.Writes(x.Name) {
					pods = append(pods, p)
				}
			}
		}
	}
	return pods
}

// isPaused reports whether the node of a pod has been allowed to pause it, whatever it has reported so far.
func isPaused(v *state.Snapshot, p *object.Pod) bool {
	return slices.ContainsFunc(p.Spec.Volumes, func(m object.PodVolume) bool {
		x, ok := state.Find[*object.PersistentVolume](v, m.Ref(p.Namespace))
		return ok && !m.ReadOnly && x.HasTask() && x.Spec.Task.Pause
	})
}
