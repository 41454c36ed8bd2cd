package simulation

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// stopRule is a row of the table in docs/scheduling.md. It is found by the reason that users see in the pod.
type stopRule struct {
	reasons []string
	budget  bool
	// A majority stays if the machine of another member is silent, or if another member is down for any reason.
	majorityIfAway, majorityIfDown bool
	majorityAlways                 bool
	byRollout                      bool // reverts, recreate and berth rollout resume waive the majority
}

var stopRules = []stopRule{
	{reasons: []string{"replaced by another version"}, majorityIfAway: true, byRollout: true},
	{reasons: []string{"is drained", "moved away", "restore its spread", "another pod has replaced it"}, budget: true, majorityIfAway: true, byRollout: true},
	{reasons: []string{"preempted"}, budget: true, majorityIfAway: true},
	{reasons: []string{" moves to ", "for the backup", object.StopHandover}, budget: true, majorityIfDown: true},
	{reasons: []string{"needs it stopped"}, budget: true, majorityIfDown: true, majorityAlways: true},
	{reasons: []string{
		allowedOutage, "scaled down", " by revision ", " is gone", " was deleted", " has its name now", " was removed", " has the taint ",
		" returns to ", " gets other data", " needs volume", "lost; replaced",
	}},
}

const allowedOutage = "--allow-outage"

// stopping is the pods that one write stops or pauses, and the truth at the moment when the leader let it pass.
type stopping struct {
	seen    *state.Snapshot
	reasons map[object.Ref]string
	working map[object.Ref]bool // pods whose processes work
	silent  []string            // machines
}

// lastReport stands for the heartbeats: a connected machine answers at once.
func (w *world) lastReport(node string) (time.Time, uint64) {
	if w.nodes[slices.Index(nodeNames, node)].isSilent() {
		return time.Time{}, 0
	}
	return w.now, 0
}

func (w *world) noteStops(v *state.Snapshot, c object.Changeset) stopping {
	s := stopping{seen: v, reasons: stopsOf(v, c)}
	if len(s.reasons) == 0 {
		return s
	}
	s.working = map[object.Ref]bool{}
	for _, m := range w.nodes {
		if m.isSilent() {
			s.silent = append(s.silent, m.name)
		}
		for _, x := range m.processes {
			if x.works(w.now) && !m.hasCutOff(x, w.now) {
				s.working[x.pod] = true
			}
		}
	}
	return s
}

// stopsOf returns the pods that a write stops or lets their node pause, with the reasons.
func stopsOf(v *state.Snapshot, c object.Changeset) map[object.Ref]string {
	reasons := map[object.Ref]string{}
	for _, change := range c.Changes {
		if change.Part == object.PartStatus {
			continue
		}
		switch x := change.Object.Object.(type) {
		case *object.Pod:
			if was, ok := state.Find[*object.Pod](v, x.Ref()); ok && x.Spec.Stop && !was.Spec.Stop {
				reasons[x.Ref()] = reasonOfStop(v, x)
			}
		case *object.PersistentVolume:
			was, ok := state.Find[*object.PersistentVolume](v, x.Ref())
			if t := x.Spec.Task; !ok || t == nil || !t.Pause || t.ID == was.Status.Data.Done {
				continue
			}
			for p := range v.PodsMounting(x.Ref()) {
				if p.Writes(x.Name) {
					reasons[p.Ref()] = "paused for the backup"
				}
			}
		}
	}
	return reasons
}

func reasonOfStop(v *state.Snapshot, p *object.Pod) string {
	for x := range state.All[*object.PersistentVolume](v, object.KindVolume, state.InNamespace(p.Namespace)) {
		if x.HasTask() && x.Spec.Task.AllowOutage && strings.Contains(p.Spec.StopWhy, "task of "+x.Ref().Address()+" ") {
			return allowedOutage
		}
	}
	return p.Spec.StopWhy
}

func ruleFor(reason string) (stopRule, bool) {
	for _, rule := range stopRules {
		if slices.ContainsFunc(rule.reasons, func(s string) bool { return strings.Contains(reason, s) }) {
			return rule, true
		}
	}
	return stopRule{}, false
}

// checkStops checks each stop of a ready pod in the committed writes of one entry. before is the state before the entry.
func (w *world) checkStops(before *state.Snapshot, writes ...stopping) {
	gone := map[object.Ref]string{}
	for _, s := range writes {
		for ref, reason := range s.reasons {
			gone[ref] = reason
		}
		for _, ref := range sorted(s.reasons) {
			p, _ := state.Find[*object.Pod](s.seen, ref)
			workload, ok := state.Find[object.Workload](s.seen, s.seen.WorkloadOf(p))
			if ok && s.isReady(p) && s.working[ref] && !p.IsRun() && !workload.PerNode() {
				w.require("a ready pod stops only if it can be spared", w.canSpare(before, s, gone, workload, p))
			}
		}
	}
}

func (s stopping) isReady(p *object.Pod) bool { return serves(p) == 1 && !isPaused(s.seen, p) }

// canSpare checks one stop against its rule. gone has the stops of the entry up to this write.
func (w *world) canSpare(before *state.Snapshot, s stopping, gone map[object.Ref]string, workload object.Workload, p *object.Pod) error {
	reason := s.reasons[p.Ref()]
	rule, ok := ruleFor(reason)
	if !ok {
		return fmt.Errorf("the table has no rule for the stop of %s: %s", p.Ref(), reason)
	}
	if rule.budget && object.BudgetOf(workload) != nil {
		w.counts["budget used"]++
		staying := 0
		for other := range before.PodsFor(workload.Ref()) {
			if s.isReady(other) && s.working[other.Ref()] && gone[other.Ref()] == "" {
				staying++
			}
		}
		changed, _ := w.state().Get(workload.Ref()) // the same entry may change the budget or the number of pods
		if least := min(leastOf(workload), leastOf(changed)); staying < least {
			return fmt.Errorf("%s has %d working pods without %s (%s), and its budget requires %d", workload.Ref(), staying, p.Name, reason, least)
		}
	}
	if set, ok := workload.(*object.StatefulSet); ok && s.costsMajority(rule, gone, set, p) {
		return fmt.Errorf("%s has no majority without %s (%s)", set.Ref(), p.Name, reason)
	}
	return nil
}

func leastOf(o object.Object) int {
	if object.BudgetOf(o) == nil {
		return 0
	}
	want, _ := o.(object.Workload).Pods()
	return object.BudgetOf(o).Least(want)
}

// costsMajority reports whether a stop takes a majority that its rule protects.
func (s stopping) costsMajority(rule stopRule, gone map[object.Ref]string, set *object.StatefulSet, p *object.Pod) bool {
	want := set.Replicas()
	waived := set.Spec.Released != "" || set.Spec.Update.Strategy == "recreate" || s.seen.Reverting(set.Stack, set.Ref()) != nil
	if want < 3 || p.Spec.Ordinal >= want || rule.byRollout && waived {
		return false
	}
	had, staying, stopped, away := 0, 0, 0, false
	for other := range s.seen.PodsOf(set.Ref()) {
		if other.Spec.Ordinal >= want {
			continue
		}
		works := s.isReady(other) && s.working[other.Ref()]
		if works {
			had++
		}
		if s.reasons[other.Ref()] != "" {
			stopped++
			continue
		}
		away = away || slices.Contains(s.silent, other.Spec.Node)
		// Stops without limits happen at any time, like failures.
		if earlier, _ := ruleFor(gone[other.Ref()]); works && !earlier.majorityIfAway && !earlier.majorityIfDown {
			staying++
		}
	}
	protected := rule.majorityAlways || rule.majorityIfAway && away || rule.majorityIfDown && staying+stopped < want
	return protected && 2*had > want && 2*staying <= want
}
