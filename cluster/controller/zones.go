package controller

import (
	"cmp"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/controller/internal/health"
	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/rollout"
	"github.com/berthdev/berth/cluster/state"
)

// zoneTurn is the state of an update by zones in one reconciliation.
type zoneTurn struct {
	by, zone string
	done     []string
	anywhere bool // no node of the zone takes pods: new ones may run on any node
	scaling  bool // pods are also added or removed to scale; they may be removed from any zone
}

// advanceZones leads a rolling update from zone to zone. A zone is done when it has no old pods
// left and every new pod is available. Returning to the previous version uses no zones, as it uses
// no steps. Pods are counted in each reconciliation, so zones and pods that come and go change the
// order but block nothing.
func (r *deploymentReconciler) advanceZones(in *rollout.Input) {
	st, u := &r.status, &r.d.Spec.Update
	c := stepsOf(st, r.name)
	if c.Step > 0 && c.Zones == 0 {
		return // it returns to the previous version
	}
	m := r.countByZone(u.By)
	if st.Reason == "" {
		r.advanceZone(&c, m, in)
	}
	if st.Canary = &c; c.Zone == "" {
		if c.Step == 0 {
			st.Canary = nil // no pod is in any zone
		}
		return
	}
	r.zoneTurn = &zoneTurn{by: u.By, zone: c.Zone, done: c.Done, anywhere: !m.open[c.Zone]}
	old := 0
	for _, s := range in.Old {
		old += s.Size
	}
	if in.Scaled && in.New.Size > 0 && old > 0 {
		r.zoneTurn.scaling = true // every version scales by its share
		return
	}
	for _, x := range r.versions {
		// Until a scaling is complete its pods may be removed from any zone.
		r.zoneTurn.scaling = r.zoneTurn.scaling || x != r.wanted && x.set.Spec.OutOf == nil && x.counts.Pods > x.counts.Size
	}
	z := &rollout.Zone{Later: c.Later}
	for _, x := range r.versions {
		switch {
		case x == r.wanted:
			if t := x.set.Spec.Into; t != nil && t.By == u.By && t.In == c.Zone {
				z.New = min(t.Pods, x.counts.Size)
			} else {
				z.New = min(m.new[c.Zone], x.counts.Size)
			}
		case r.zoneTurn.scaling:
			z.Old = append(z.Old, rollout.Part{})
		default:
			z.Old = append(z.Old, m.removablePart(x, c.Zone))
		}
	}
	in.Zone = z
}

// advanceZone completes a zone whose pods are all replaced, and selects the next one.
func (r *deploymentReconciler) advanceZone(c *object.CanaryStatus, m *zoneCounts, in *rollout.Input) {
	st, how := &r.status, r.d.Spec.Update.Turns()
	next := m.nextZone(how.Order, c.Zone)
	switch {
	case c.Zone == "":
	case !m.open[c.Zone] && m.open[next]:
		r.RecordEvent(r.d.Ref(), reconcile.LevelWarning, "zone", "%s %s takes no pods: other zones come first", r.d.Spec.Update.By, c.Zone)
		c.Step++
		c.Zone, c.Since, c.Waits = "", time.Time{}, false
	case !r.isZoneReplaced(c, m, in):
		if !c.Since.IsZero() { // a pod was lost or added: the wait starts again
			c.Since, c.Waits, st.Progress = time.Time{}, false, r.Now
		}
	default:
		if c.Since.IsZero() {
			c.Since = r.Now
			r.RecordEvent(r.d.Ref(), reconcile.LevelInfo, "zone", "%s %s is done, %d of %d: %s of %s available", r.d.Spec.Update.By, c.Zone, c.Step+1, c.Zones, reconcile.Plural(in.New.Available, "pod"), r.name)
		}
		if r.hasOldPods() && r.d.Spec.Promoted != c.Token() && staysAtStep(r.Work, c, how.Pause, true, how.Manual) {
			return
		}
		if i, had := slices.BinarySearch(c.Done, c.Zone); !had {
			c.Done = slices.Insert(slices.Clone(c.Done), i, c.Zone)
		}
		c.Step++
		c.Zone, c.Since, c.Waits, st.Progress = "", time.Time{}, false, r.Now
	}
	if c.Zone != "" {
		c.Zones = max(c.Zones, c.Step+1)
		return
	}
	if c.Zone = next; next == "" {
		return
	}
	c.Zones = c.Step + len(m.old)
	lacks := in.Want
	for _, x := range r.versions {
		lacks -= x.counts.Size
	}
	// If the deployment is scaled together with the update, the difference is shared out among the
	// zones; what remains is done after them.
	c.Later = lacks - firstShare(lacks, max(1, len(m.open)-len(c.Done)))
	r.RecordEvent(r.d.Ref(), reconcile.LevelInfo, "zone", "%s %s, %d of %d: %s to replace", r.d.Spec.Update.By, next, c.Step+1, c.Zones, reconcile.Plural(m.old[next].Size, "pod"))
}

// firstShare returns the first of n nearly equal parts of a number, which may be negative.
func firstShare(of, n int) int {
	if of < 0 {
		return -firstShare(-of, n)
	}
	return (of + n - 1) / n
}

// isZoneReplaced reports whether a zone is done: it has no old pod, and all new pods that should
// exist by now are available, in any zone.
func (r *deploymentReconciler) isZoneReplaced(c *object.CanaryStatus, m *zoneCounts, in *rollout.Input) bool {
	total := 0
	for _, x := range r.versions {
		total += x.counts.Size
	}
	return m.old[c.Zone] == nil && m.stopping[c.Zone] == 0 && in.New.Available >= in.New.Size && total >= in.Want-c.Later
}

// hasOldPods reports whether pods of other versions are left.
func (r *deploymentReconciler) hasOldPods() bool {
	return slices.ContainsFunc(r.versions, func(x *version) bool {
		return x != r.wanted && (x.counts.Size > 0 || x.counts.Pods > 0)
	})
}

// zoneCounts has the numbers of a deployment's pods in each zone.
type zoneCounts struct {
	open     map[string]bool          // zones with a node that takes pods
	old      map[string]*rollout.Part // pods of other versions
	stopping map[string]int           // pods of other versions that have not ended yet
	new      map[string]int
	parts    map[*version]map[string]*rollout.Part
	unplaced map[*version]int // pods that fit on no node
}

// countByZone counts the deployment's pods in each zone, by a node attribute.
func (r *deploymentReconciler) countByZone(by string) *zoneCounts {
	m := &zoneCounts{
		open: map[string]bool{}, old: map[string]*rollout.Part{}, stopping: map[string]int{}, new: map[string]int{},
		parts: map[*version]map[string]*rollout.Part{}, unplaced: map[*version]int{},
	}
	zone := map[string]string{}
	for n := range state.All[*object.Node](r.State, object.KindNode) {
		z, _ := n.Attribute(by)
		if zone[n.Name] = z; z != "" && n.Status.Condition == object.NodeReady && !n.Spec.Drain && !n.Spec.Unschedulable {
			m.open[z] = true
		}
	}
	minReady := r.d.Spec.Update.MinReadyTime
	for _, x := range r.versions {
		m.parts[x] = map[string]*rollout.Part{}
		for p := range r.State.PodsOf(x.set.Ref()) {
			z := zone[p.Spec.Node]
			switch {
			case p.Terminal():
			case x == r.wanted:
				if health.Live(p) && z != "" {
					m.new[z]++
				}
			case p.Spec.Stop:
				m.stopping[z]++
			case p.Spec.Node == "":
				if p.Status.Reason == object.ReasonUnplaceable {
					m.unplaced[x]++
				}
			case z != "":
				if m.old[z] == nil {
					m.old[z] = &rollout.Part{}
				}
				if m.parts[x][z] == nil {
					m.parts[x][z] = &rollout.Part{}
				}
				m.old[z].Size++
				m.parts[x][z].Size++
				if ok, _ := health.Available(r.Work, p, minReady); ok {
					m.old[z].Available++
					m.parts[x][z].Available++
				}
			}
		}
	}
	return m
}

// removablePart returns how many pods of a version may be removed during a zone's turn: those in
// the zone and those without a node, less those that are being removed already.
func (m *zoneCounts) removablePart(x *version, zone string) rollout.Part {
	out := rollout.Part{Size: m.unplaced[x]}
	if p := m.parts[x][zone]; p != nil {
		out.Size += p.Size
		out.Available = p.Available
	}
	out.Size = max(out.Available, out.Size-x.pods.Count(state.PodLeaving)) // a replacement would take its predecessor along
	out.Size = max(0, min(out.Size-max(0, x.counts.Pods-x.counts.Size), x.counts.Size))
	return out
}

// nextZone returns the zone to update next, except one: first zones that take pods, in the
// configured order, then those with unavailable pods, then by name.
func (m *zoneCounts) nextZone(order []string, but string) string {
	place := func(z string) int {
		if i := slices.Index(order, z); i >= 0 {
			return i
		}
		return len(order)
	}
	flag := func(b bool) int {
		if b {
			return 0
		}
		return 1
	}
	first := ""
	for _, z := range sortedKeys(m.old) {
		if z == but {
			continue
		}
		a, b := m.old[z], m.old[first]
		if first == "" || cmp.Or(
			cmp.Compare(flag(m.open[z]), flag(m.open[first])), cmp.Compare(place(z), place(first)),
			cmp.Compare(flag(a.Available < a.Size), flag(b.Available < b.Size)),
		) < 0 {
			first = z
		}
	}
	return first
}

// placementOf returns where a set of that size should create pods and where it may remove them. x
// is nil for the wanted set if it does not exist yet.
func (r *deploymentReconciler) placementOf(x *version, step rollout.Step, size int) (*object.Into, *object.OutOf) {
	t := r.zoneTurn
	switch {
	case t == nil && r.d.Spec.Paused && x != nil:
		if size < x.counts.Size {
			return x.set.Spec.Into, nil
		}
		return x.set.Spec.Into, x.set.Spec.OutOf
	case t == nil:
		return nil, nil
	case x == r.wanted && t.anywhere:
		return nil, nil
	case x == r.wanted:
		into := &object.Into{By: t.by, In: t.zone, Pods: step.Zone, Also: t.done}
		if t.scaling && x != nil && x.set.Spec.Into != nil && x.set.Spec.Into.In == t.zone {
			into.Pods = max(into.Pods, x.set.Spec.Into.Pods)
		}
		return into, nil
	case size == 0 && x.counts.Size == 0 && x.counts.Pods == 0:
		return x.set.Spec.Into, x.set.Spec.OutOf
	case t.scaling:
		return nil, nil
	}
	return nil, &object.OutOf{By: t.by, In: t.zone}
}

// hasPlacement reports whether the set's specification already has this placement.
func (x *version) hasPlacement(into *object.Into, outOf *object.OutOf) bool {
	s := &x.set.Spec
	same := s.OutOf == nil && outOf == nil || s.OutOf != nil && outOf != nil && *s.OutOf == *outOf
	return same && s.Into.Equal(into)
}

// needsNewPlacement reports whether the specification of a set has to get another placement.
func (r *deploymentReconciler) needsNewPlacement(step rollout.Step) bool {
	return slices.ContainsFunc(r.versions, func(x *version) bool {
		return !x.hasPlacement(r.placementOf(x, step, x.counts.Size))
	})
}
