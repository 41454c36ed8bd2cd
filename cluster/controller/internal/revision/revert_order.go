package revision

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/controller/internal/health"
	"github.com/berthdev/berth/cluster/controller/internal/traffic"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// A revert follows the order of the release. Its first wave restores everything that needs no rollout, and the
// workloads that are not healthy. The other workloads go back in the order of their stacks and waves, so that each
// finds what it depends on. The last wave removes what was in use until then. Only that wave can fail, after it has
// tried the failed workloads again: they may have lacked a dependency, or the room of what it removes.

// orderReverts assigns the waves of the reverts of a sequence. Their changes have the waves of the release.
func orderReverts(v *state.Snapshot, reverts []*object.Revision) {
	o := revertOrder{v: v, ops: map[object.Ref][]object.Op{}, revived: map[object.Ref]bool{}}
	for _, r := range reverts {
		for i := range r.Spec.Changes {
			c := &r.Spec.Changes[i]
			o.ops[c.Ref] = append(o.ops[c.Ref], c.Op)
			for _, service := range revivedBy(v, c) {
				o.revived[service] = true
			}
			o.rolls = o.rolls || startsPods(c) || o.revived[c.Ref] || len(reverts) > 1 && c.Ref.Kind.Rolls()
			o.reroutes = o.reroutes || c.Ref.Kind == object.KindService || c.Ref.Kind == object.KindNetworkPolicy
		}
	}
	first, ordered := 1, false // the wave of the first workloads of a stack
	for _, r := range reverts {
		var levels []int
		for i := range r.Spec.Changes {
			if c := &r.Spec.Changes[i]; startsPods(c) && !slices.Contains(levels, c.Wave) {
				levels = append(levels, c.Wave)
			}
		}
		slices.Sort(levels)
		r.Spec.Waves = max(2, first+len(levels))
		for i := range r.Spec.Changes {
			switch c := &r.Spec.Changes[i]; {
			case o.answersUntilSwitch(reverts, c) && o.mayWait(c):
				c.Wave = r.Spec.Waves
			case c.Op == object.OpUpdate && c.Ref.Kind.Rolls() && o.mayWait(c):
				c.Wave = first + slices.Index(levels, c.Wave)
			case o.rolls && (o.isInUse(c) && o.mayWait(c) || o.staysExternal(r, c)):
				c.Wave = r.Spec.Waves
			default:
				c.Wave = 1
			}
			ordered = ordered || r.Spec.Changes[i].Wave > 1
		}
		if ordered = ordered || r.Spec.Waves > 2; len(levels) > 0 {
			first = 2
		}
	}
	for i := 0; i < len(reverts) && !ordered; i++ {
		reverts[i].Spec.Waves = 1
	}
}

// revertOrder is what the reverts of a sequence do together.
type revertOrder struct {
	v               *state.Snapshot
	ops             map[object.Ref][]object.Op
	revived         map[object.Ref]bool // services that the release has deleted or left without pods
	rolls, reroutes bool                // they take time;; they change services or network policies
}

// revivedBy returns the services without pods that get some from a change: it restores them, their selector, or a
// workload that they select.
func revivedBy(v *state.Snapshot, c *object.RevisionChange) (out []object.Ref) {
	if after, ok := c.After.Object.(*object.Service); ok && c.From.IsZero() {
		now, _ := c.Before.Object.(*object.Service)
		if c.Op == object.OpCreate || !maps.Equal(now.Spec.Selector, after.Spec.Selector) && !traffic.Serves(v, now, "") {
			out = append(out, c.Ref)
		}
	} else if startsPods(c) {
		for s := range v.ServicesFor(c.Ref.Namespace, traffic.PodLabels(c.After.Object)) {
			if !traffic.Serves(v, s, "") {
				out = append(out, s.Ref())
			}
		}
	}
	return out
}

func startsPods(c *object.RevisionChange) bool {
	return c.Op != object.OpDelete && c.Ref.Kind.HasPods() && c.Ref.Kind != object.KindJob
}

// mayWait reports whether a change is independent of the first wave, in which names, stacks and data change hands.
func (o revertOrder) mayWait(c *object.RevisionChange) bool {
	for x := range o.v.VolumesOf(c.Ref) {
		if len(o.ops[x.Ref()]) > 0 || !x.Spec.Former.IsZero() {
			return false
		}
	}
	for _, side := range []object.Any{c.Before, c.After} {
		if !side.IsZero() && (side.Head().Stack != c.Before.Head().Stack || slices.ContainsFunc(object.StorageRefs(side.Object), func(r object.Ref) bool {
			return r.Kind == object.KindVolume && !slices.Contains(o.ops[r], object.OpDelete)
		})) {
			return false
		}
	}
	return c.To.IsZero() && c.Leaves == "" && len(o.ops[c.Ref]) == 1
}

// isInUse reports whether a change takes away something that the pods of the release may need until they are replaced.
func (o revertOrder) isInUse(c *object.RevisionChange) bool {
	if in, ok := c.After.Object.(*object.Ingress); ok && c.Op == object.OpUpdate { // its former service has no pods yet
		present := c.Before.Object.(*object.Ingress).Destinations()
		return slices.ContainsFunc(in.Destinations(), func(d object.Destination) bool { return o.revived[d.Service] && !slices.Contains(present, d) })
	} else if c.Op != object.OpDelete {
		return object.LowersQuota(c.Before.Object, c.After.Object)
	}
	switch x := c.Before.Object.(type) {
	case *object.NetworkPolicy: // only if its pods stay isolated, so that it allows and denies nothing further
		for other := range state.All[*object.PolicyRules](o.v, object.KindPolicyRules, state.InNamespace(x.Namespace)) {
			if !slices.Contains(o.ops[other.Owner], object.OpDelete) && object.HasLabels(x.Spec.Selector, other.Spec.Selector) {
				return true
			}
		}
	case object.Workload:
		return o.reroutes && c.Ref.Kind.Rolls() && !hasNeverWorked(x) && len(object.NodePorts(x)) == 0 && object.AloneIn(x) == ""
	case *object.PersistentVolume:
		return o.reroutes && x.Spec.Of.IsZero() && x.Spec.From.IsZero()
	case *object.Service, *object.ConfigMap, *object.Secret, *object.VolumeClass, *object.Instance, *object.ResourceType:
		return o.reroutes
	}
	return false
}

// staysExternal reports whether a change, or the rename that it is part of, would turn an external service back to pods
// that are not ready yet.
func (o revertOrder) staysExternal(r *object.Revision, c *object.RevisionChange) bool {
	now, ok := state.Find[*object.Service](o.v, cmp.Or(c.From, c.Ref))
	return ok && now.Spec.Type == "external" && slices.ContainsFunc(r.Spec.Changes, func(x object.RevisionChange) bool {
		s, ok := x.After.Object.(*object.Service)
		independent := x.Op == object.OpUpdate || x.Before.IsZero() && slices.Equal(o.ops[x.From], []object.Op{object.OpDelete})
		return ok && x.Ref == cmp.Or(c.To, c.Ref) && independent && s.Stack == now.Stack && !traffic.Serves(o.v, s, "")
	})
}

// hasLaterWaves reports whether the revision is a revert whose open wave cannot fail.
func (a *reconciler) hasLaterWaves() bool {
	return a.rev.Spec.Cause == object.CauseRevert && a.status.Wave < a.rev.Spec.Waves
}

// openRevertWave returns the changes that a revert writes when a wave opens. It tries the workloads of the wave again
// that were written before and have failed.
func (a *reconciler) openRevertWave() (changes []*object.RevisionChange) {
	opened := openedOf(a.status.Opened, nil)
	for i := range a.rev.Spec.Changes {
		c := &a.rev.Spec.Changes[i]
		switch w, due := a.troubled(c), c.Wave == a.status.Wave || !a.hasLaterWaves(); {
		case !opened(c.Ref) && (due || w != nil):
			changes = append(changes, c)
		case due && w != nil && a.awaits(c):
			if again := w.Clone().(object.Workload); object.Retry(again) == nil {
				a.Changes.Update(w, again)
			}
		}
	}
	return changes
}

// placeAsBefore gives a revert the nodes that earlier plans had for the pods that it may restore. Where room is
// scarce, they may fit in no other way.
func placeAsBefore(v *state.Snapshot, back *object.Revision) {
	back.Spec.Placements = map[string]string{}
	for n := max(1, back.Spec.Target-Limit); n <= back.Spec.Target; n++ {
		if r := revisionNamed(v, object.RevisionName(back.Spec.Stack, n)); r != nil {
			maps.Copy(back.Spec.Placements, r.Spec.Placements)
		}
	}
	maps.DeleteFunc(back.Spec.Placements, func(pod, _ string) bool {
		ref, _ := object.ParseRef(string(object.KindReplicaSet) + "/" + pod)
		_, hasSet := v.Get(state.PlannedSet(ref))
		ref.Kind = object.KindPod
		_, exists := v.Get(ref)
		return !hasSet && !exists
	})
	back.Spec.Unchecked = slices.Sorted(maps.Keys(back.Spec.Placements))
}

// lastStraggler returns, for the last wave of a revert, the index at which the release wrote the last of the workloads
// that still run its pods. Those may use any older object. The error is for one whose revert has failed.
func (a *reconciler) lastStraggler() (index uint64, failed *object.Error) {
	for _, r := range sequenceOf(a.State, a.rev) {
		for _, c := range r.Spec.Changes {
			w, stuck := a.troubled(&c), r.Status.Phase == object.RevisionFailed
			if w == nil || c.Op != object.OpUpdate || c.Owns || w.Head().Stack != r.Spec.Stack || r.Status.Wait != "" || stageOf(r) == stageDone && !stuck {
				continue
			}
			for p := range a.State.PodsFor(c.Ref) {
				if p.Created < r.Created && health.Live(p) {
					index = max(index, min(p.Created, c.Before.Head().Version))
				}
			}
			if stuck {
				failed = object.Errorf(object.CodeConflict, r.Ref(), "has failed, so the new objects that its pods may use are kept")
			}
			a.waitForTime(a.Now.Add(time.Second))
		}
	}
	return index, failed
}

// troubled returns the workload that a change rolls out, unless it is healthy.
func (a *reconciler) troubled(c *object.RevisionChange) object.Workload {
	if w, ok := a.get(c.Ref).(object.Workload); ok && c.Op != object.OpDelete && c.Ref.Kind.Rolls() && w.Health().State != object.HealthOK {
		return w
	}
	return nil
}
