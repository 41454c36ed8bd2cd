package controller

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/controller/internal/health"
	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/internal/spare"
	"github.com/berthdev/berth/cluster/object"
)

// advance creates pods on nodes without one, and replaces old ones as far as the update allows.
func (d *daemonSetReconciler) advance() {
	st := &d.status.Rollout
	if d.set.Spec.Paused {
		st.Phase = object.RolloutPaused
		d.fillEmptyNodes(st.Set, st.Proven)
		return
	}
	complete, done := true, 0
	for _, x := range d.nodes {
		switch {
		case !x.needsRollout():
		case len(x.old) == 0 && len(x.current) > 0 && x.available:
			done += x.run.Len
		default:
			complete = false
		}
	}
	if done > st.Best {
		st.Best, st.Progress = done, d.Now
	}
	beside, instead := d.replaceOldPods()
	took := st.Proven != "" && st.Phase != object.RolloutStable // the rollout itself may have emptied nodes
	for _, step := range []struct {
		places []*nodePods
		added  bool
	}{{d.emptyNodes(), !took}, {beside, false}, {instead, true}} {
		if len(step.places) == 0 {
			continue
		}
		before := len(d.created)
		f := d.createOnNodes(d.version, step.places, step.added)
		if len(d.created) > before { // otherwise the write of the status would wake it to try again, without end
			st.Step++
		}
		if f != nil && !f.Temporary && st.Phase != object.RolloutStable {
			d.fail(f)
			return
		}
	}
	switch {
	case complete:
		if st.Phase != object.RolloutStable && st.Proven != "" && st.Proven != d.version {
			d.RecordEvent(d.set.Ref(), reconcile.LevelInfo, "rolled", "is complete: %s", reconcile.Plural(done, "pod"))
		}
		st.Phase, st.Proven, st.Retried = object.RolloutStable, d.version, time.Time{}
	case st.Phase == object.RolloutProgressing && st.Wait == "": // no apply waits for a node that joins later
		d.checkDeadline()
	}
}

// replaceOldPods stops old pods as far as the update and the plan's minimum availability allow. It
// returns the nodes on which a new pod should start beside the old one, and those whose old pod
// never had room.
func (d *daemonSetReconciler) replaceOldPods() (beside, instead []*nodePods) {
	u, n := &d.set.Spec.Update, d.status.Wanted
	surge, missing := u.Surge.Of(n, true), u.Unavailable.Of(n, false)
	if concessionsOf(d.rollout).StopFirst {
		surge = 0
	}
	if surge == 0 && missing == 0 {
		missing = 1 // otherwise it could take no step
	}
	for _, x := range d.nodes {
		if x.needsRollout() && !x.available {
			missing--
		}
		if len(x.current) > 0 && len(x.old) > 0 {
			surge--
		}
	}
	if least, by := minimumAvailability(d.State, d.set, n); by != nil {
		missing = min(missing, d.status.Rollout.Ready-least)
	}
	give := func(list []*object.Pod, why string) {
		for _, p := range list {
			d.SetReason("%s: %s", d.set.Name, why)
			d.StopPod(p, why, spare.Removal)
		}
	}
	const renewed = "replaced by a new version"
	replace := func(x *nodePods) {
		switch {
		case !x.nodeReady: // it is replaced when the node is back
		case len(x.current) > 1:
			give(x.current[1:], "its node has another")
		case len(x.current) > 0 && d.hasStaleFailure(x.current[0]):
			give(x.current, "tried again")
		case len(x.old) == 0:
		case len(x.current) > 0:
			if ok, _ := health.Available(d.Work, x.current[0], d.minReady); ok {
				give(x.old, renewed)
			}
		case x.noRoom:
			give(x.old, renewed)
			instead = append(instead, x)
		case !slices.ContainsFunc(x.old, func(p *object.Pod) bool { return p.Status.Ready }):
			give(x.old, renewed)
		case surge > 0 && !x.stopping:
			surge--
			beside = append(beside, x)
		case missing > 0:
			if missing--; !d.podsAwaitImages(d.template(d.version), x.old...) {
				give(x.old, renewed)
			}
		}
	}
	for _, x := range d.nodes {
		switch {
		case !x.run.Steady:
			replace(x)
		case len(x.old) > 0 && (surge > 0 || missing > 0):
			for one := range x.each() {
				if replace(one); surge <= 0 && missing <= 0 {
					break
				}
			}
		}
	}
	return beside, instead
}

// hasStaleFailure reports whether a pod fails that was created before the last retry.
func (d *daemonSetReconciler) hasStaleFailure(p *object.Pod) bool {
	_, failing := health.PodFailure(d.Work, p)
	return failing && p.CreatedAt.Before(d.rollout.Retried)
}

// versionFailure returns why a pod of the wanted version will not become ready, nil if none has
// failed. It marks nodes that have no room for their first pod; this is a failure only if no node
// has room.
func (d *daemonSetReconciler) versionFailure() *reconcile.Failure {
	full, nodes := 0, 0
	var f, first, excused *reconcile.Failure
	var lacking shortfall
	for _, x := range d.nodes {
		if !x.nodeReady {
			continue
		}
		nodes += x.run.Len
		if why := d.noRoomFailure(x); why != nil {
			full++
			first = cmp.Or(first, why)
			continue
		}
		if len(x.current) == 1 && len(x.old) == 0 {
			if why := d.excuse(x.current[0], true, &lacking); why != nil {
				x.excused, excused = true, cmp.Or(excused, why)
				continue
			}
		}
		list := x.current
		if x.ended != nil && hasVersion(x.ended, d.version) {
			list = append(slices.Clip(list), x.ended)
		}
		for _, p := range list {
			why, failing := health.PodFailure(d.Work, p)
			if f == nil && failing && !p.CreatedAt.Before(d.rollout.Retried) {
				f = &why
			}
		}
	}
	// A revert to a version that does not work keeps the last pods that do.
	exhausted := lacking.restored > 0 && nodes-full-lacking.total() <= d.rollout.Baseline.Floor &&
		slices.ContainsFunc(d.nodes, func(x *nodePods) bool { return x.available && len(x.old) > 0 })
	if f == nil && excused != nil && (exhausted || !lacking.isAcceptable(d.rollout, nodes-full)) {
		f = excused
	}
	if f == nil && full > 0 && full == nodes {
		f = first
	}
	return f
}

// noRoomFailure marks a node that has no room for its first pod and returns why; nil if it has
// room, or if that is not known yet.
func (d *daemonSetReconciler) noRoomFailure(x *nodePods) *reconcile.Failure {
	for _, list := range [][]*object.Pod{x.current, x.old} {
		for _, p := range list {
			if p.Spec.Node != "" || p.Annotations[object.AnnotationAdded] == "" {
				continue
			}
			why, failing := health.PodFailure(d.Work, p)
			if failing && why.Reason == object.ReasonUnplaceable {
				x.noRoom = true
				return &why
			}
		}
	}
	return nil
}

// checkDeadline fails a rollout that has made no progress for too long.
func (d *daemonSetReconciler) checkDeadline() {
	u := &d.set.Spec.Update
	limit := u.ProgressDeadline.D() + u.MinReadyTime.D()
	if u.ProgressDeadline == 0 || d.WaitsUntil(d.ProgressDeadline(d.set, d.status.Rollout.Progress, limit)) {
		return
	}
	var f reconcile.Failure
	var without []string
	nodes := 0
	for _, x := range d.nodes {
		if !x.needsRollout() {
			continue
		}
		nodes += x.run.Len
		if x.available && len(x.current) > 0 && len(x.old) == 0 {
			continue
		}
		for one := range x.each() {
			without = append(without, one.node)
		}
		if len(x.current) > 0 && f.Message == "" {
			f = health.DescribePod(x.current[0])
		}
	}
	d.fail(missedDeadline(limit, fmt.Sprintf("%d of %s have a ready pod of this version; missing on %s", nodes-len(without), reconcile.Plural(nodes, "node"), abbreviate(without)), f))
}

// abbreviate names some and counts the rest: "n1, n2, n3 and 4 more".
func abbreviate(names []string) string {
	const most = 3
	if len(names) <= most {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
}
