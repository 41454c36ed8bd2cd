package master

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// urgentTasks has the work that goes ahead of the controllers' queue: marking the pods of lost nodes, and replacing those
// that have a priority. The loss of a zone queues thousands of keys. In their order, important pods would be created
// seconds late, when others have taken the free capacity.
//
// Each task is in the queue as well, which handles its retries. Only a loss adds tasks, so they cannot starve the queue.
type urgentTasks struct {
	byPriority map[urgency][]task
	waiting    map[task]bool
}

// urgency is the priority of pods against other namespaces, and within their own.
type urgency struct{ approved, own int }

func highestFirst(a, b urgency) int {
	return cmp.Or(cmp.Compare(b.approved, a.approved), cmp.Compare(b.own, a.own))
}

// observe adds the task of an event that is a loss.
func (u *urgentTasks) observe(v *state.Snapshot, e *state.Event) {
	switch is := e.After.(type) {
	case *object.Node:
		if was, ok := e.Before.(*object.Node); ok && was.Status.Condition != object.NodeLost && is.Status.Condition == object.NodeLost {
			u.add(e.Ref, urgency{math.MaxInt, math.MaxInt})
		}
	case *object.Pod:
		if was, ok := e.Before.(*object.Pod); ok && was.Status.Phase != object.PodLost && is.Status.Phase == object.PodLost && !is.Tied() {
			if t := v.Template(is); t != nil && !is.Owner.IsZero() {
				u.add(is.Owner, urgency{v.ApprovedPriority(is.Namespace, t), v.Priority(is.Namespace, t)})
			}
		}
	}
}

// add adds an object for the controller of its kind.
func (u *urgentTasks) add(key object.Ref, priority urgency) {
	t := task{string(key.Kind), key}
	if priority.own <= 0 || u.waiting[t] {
		return
	}
	if u.waiting == nil {
		u.byPriority, u.waiting = map[urgency][]task{}, map[task]bool{}
	}
	u.byPriority[priority], u.waiting[t] = append(u.byPriority[priority], t), true
}

// take removes and returns up to a number of tasks, highest priority first. Tasks that are under way stay.
func (u *urgentTasks) take(most int, underWay map[task]bool) (taken []task) {
	for _, priority := range slices.SortedFunc(maps.Keys(u.byPriority), highestFirst) {
		u.byPriority[priority] = slices.DeleteFunc(u.byPriority[priority], func(t task) bool {
			if len(taken) >= most || underWay[t] {
				return false
			}
			delete(u.waiting, t)
			taken = append(taken, t)
			return true
		})
		if len(u.byPriority[priority]) == 0 {
			delete(u.byPriority, priority)
		}
	}
	return taken
}
