package nodereport

import (
	"fmt"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/internal/datasource"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// othersPatience is how long a node that lacks some of its pods waits for the other nodes, which may run them.
const othersPatience = 30 * time.Second

// resync compares the pods of a node with a recovered state. Since the state was saved, pods have been replaced and
// moved. It adopts the replacements, and drops the rows of pods that no longer exist.
type resync struct {
	v    *state.Snapshot
	c    *object.Changeset
	node string

	running map[object.Ref]bool // pods of the inventory that have a row now
	dropped map[object.Ref]bool // rows that the changeset deletes
	claimed map[object.Ref]bool // volumes that it updates
}

// resyncStep adds the changes that follow from the report of a node, and returns the node's next step.
func resyncStep(v *state.Snapshot, c *object.Changeset, from Sender, r *object.Report) object.Resync {
	n, known := state.Find[*object.Node](v, object.Ref{Kind: object.KindNode, Name: from.Node})
	step, since := object.ResyncAwaited, c.Time
	switch {
	case known && n.Status.Resync == object.ResyncReported:
		step, since = n.Status.Resync, n.Status.Since
	case known:
		step = n.Status.Resync
	case !from.Forgotten:
		return ""
	}
	if step == "" || from.Format < object.HistorySince {
		return "" // an older node starts and stops pods as the state says
	}
	if !known || r.Inventory == nil || r.Status == nil {
		return step
	}
	if used := r.Status.PodRange; step == object.ResyncAwaited && used != "" && n.Spec.PodRange != "" && used != n.Spec.PodRange {
		// The state has the range of an earlier machine with this name. A node without one keeps its own if that is free.
		after := n.Clone().(*object.Node)
		after.Spec.PodRange = ""
		c.Update(n, after)
	}
	s := &resync{v: v, c: c, node: from.Node, running: map[object.Ref]bool{}, dropped: map[object.Ref]bool{}, claimed: map[object.Ref]bool{}}
	strays := false
	for _, p := range r.Inventory.Pods {
		if p == nil || s.running[p.Ref()] {
			continue
		}
		if s.hasRow(p) || step.Undecided() && s.adopt(p) {
			s.running[p.Ref()] = true
		} else if !p.Terminal() && len(p.Writers()) > 0 {
			strays = true
		}
	}
	if step.Undecided() {
		missing := s.missing()
		if len(missing) > 0 && c.Time.Sub(since) < othersPatience && s.othersAwaited() {
			return object.ResyncReported
		}
		for _, p := range missing {
			s.giveUp(p)
		}
	}
	if strays {
		return object.ResyncStopping
	}
	return ""
}

// podReports returns the statuses of pods in a report. An inventory has all of them, and is the newer part.
func podReports(r *object.Report) []object.PodReport {
	if r.Inventory == nil {
		return r.Pods
	}
	var all []object.PodReport
	listed := map[object.Ref]bool{}
	for _, p := range r.Inventory.Pods {
		if p != nil && p.Status.Phase != "" && !listed[p.Ref()] {
			all, listed[p.Ref()] = append(all, object.PodReport{Ref: p.Ref(), Created: p.Created, Status: p.Status}), true
		}
	}
	return append(all, slices.DeleteFunc(slices.Clone(r.Pods), func(p object.PodReport) bool { return listed[p.Ref] })...)
}

// hasRow reports whether the state has a reported pod on this node.
func (s *resync) hasRow(p *object.Pod) bool {
	row, ok := state.Find[*object.Pod](s.v, p.Ref())
	return ok && row.Created == p.Created && row.Spec.Node == s.node
}

// missing returns the rows on the node for which it has no pod.
func (s *resync) missing() (rows []*object.Pod) {
	for p := range s.v.PodsOn(s.node) {
		if !s.running[p.Ref()] && !s.dropped[p.Ref()] && !p.Over() && !p.Owner.IsZero() {
			rows = append(rows, p)
		}
	}
	return rows
}

func (s *resync) othersAwaited() bool {
	for n := range state.All[*object.Node](s.v, object.KindNode) {
		if n.Name != s.node && n.Status.Resync == object.ResyncAwaited {
			return true
		}
	}
	return false
}

// giveUp keeps the node from starting a pod that it no longer has. The owner replaces it, except for a job.
func (s *resync) giveUp(p *object.Pod) {
	if p.Owner.Kind != object.KindJob {
		s.drop(p)
		return
	}
	s.c.Update(p, p.Stopped(object.StopRecovered))
	s.c.SetStatus(p, &object.PodStatus{Phase: object.PodStopped, Since: s.c.Time})
}

func (s *resync) drop(p *object.Pod) {
	if !s.dropped[p.Ref()] {
		s.dropped[p.Ref()] = true
		s.c.Delete(p)
	}
}

// adopt creates the row of a running pod, if its owner would create such a pod. The row is a copy of another pod
// of that owner, so that a node cannot make up what it runs.
func (s *resync) adopt(p *object.Pod) bool {
	if p.Spec.Stop || p.Terminal() || p.IsRun() || p.Owner.IsZero() || p.Created == 0 || !s.v.Recovery().Follows(&p.Meta) {
		return false
	}
	model := s.model(p)
	if model == nil {
		return false
	}
	row := model.Clone().(*object.Pod)
	row.Name, row.Status = p.Name, p.Status
	row.Status.PrimaryIndex = 0 // it belongs to an earlier history; the node's next report renews the role
	row.Spec = object.PodSpec{Template: model.Spec.Template, Reads: model.Spec.Reads, Binary: model.Spec.Binary, KeyPaths: model.Spec.KeyPaths, CPU: model.Spec.CPU, Memory: model.Spec.Memory, Ordinal: p.Spec.Ordinal, Node: s.node}
	if p.Owner.Kind.PerNode() {
		row.Spec.Within = model.Spec.Within
	}
	volumes, ok := s.mount(row, model, p)
	if !ok {
		return false
	}
	replaced := s.rivals(row)
	if slices.ContainsFunc(replaced, func(other *object.Pod) bool { return !s.predecessor(other, p) }) {
		return false
	}
	for _, other := range replaced {
		s.drop(other)
	}
	s.c.Changes = append(s.c.Changes, object.Change{Op: object.OpCreate, Ref: row.Ref(), Object: object.Any{Object: row}, Adopted: p.Created})
	for _, mounted := range volumes {
		x, _ := state.Find[*object.PersistentVolume](s.v, mounted.Ref())
		next := mounted.Clone().(*object.PersistentVolume)
		if next.Spec.Node == "" {
			next.Spec.Node = s.node
		}
		if slices.Contains(row.Writers(), x.Ref()) {
			next.Spec.Writer = object.VolumeWriter{Pod: p.Name, Created: p.Created}
		}
		if (mounted != x || next.Spec.Node != x.Spec.Node || next.Spec.Writer != x.Spec.Writer) && !s.claimed[x.Ref()] {
			s.claimed[x.Ref()] = true
			s.c.Update(x, next)
			if mounted != x {
				datasource.Absorb(s.v, s.c, next.Spec.Source.ID, s.c.Time)
			}
		}
	}
	return true
}

// model returns a row that a reported pod can be a copy of, or nil.
func (s *resync) model(p *object.Pod) *object.Pod {
	for row := range s.v.PodsOf(p.Owner) {
		if row.Namespace != p.Namespace || row.Spec.Template != p.Spec.Template || !s.mayRun(row) {
			continue
		}
		switch {
		case p.Owner.Kind == object.KindReplicaSet && p.Name == fmt.Sprintf("%s-%d", p.Owner.Name, p.Spec.Ordinal),
			p.Owner.Kind == object.KindStatefulSet && p.Name == row.Name && p.Spec.Ordinal == row.Spec.Ordinal,
			p.Owner.Kind.PerNode() && p.Name == row.Name && row.Home() == s.node:
			return row
		}
	}
	return nil
}

// mayRun reports whether the constraints of a pod's template allow the node.
func (s *resync) mayRun(row *object.Pod) bool {
	t := s.v.Template(row)
	n, ok := state.Find[*object.Node](s.v, object.Ref{Kind: object.KindNode, Name: s.node})
	return ok && t != nil && t.NodeFilter(row.Owner.Kind)(n)
}

// mount gives a row the volumes of its model, and returns them. It fails unless the pod uses the same data.
func (s *resync) mount(row, model, p *object.Pod) (volumes []*object.PersistentVolume, ok bool) {
	if len(model.Spec.Volumes) != len(p.Spec.Volumes) {
		return nil, false
	}
	for i, m := range model.Spec.Volumes {
		x, ok := state.Find[*object.PersistentVolume](s.v, m.Ref(p.Namespace))
		if ok {
			x = s.follow(x, p, &p.Spec.Volumes[i])
		}
		if !ok || x.Destroyed() || x.HasTask() && !x.Refilling() || x.Spec.Source.ID != p.Spec.Volumes[i].Source.ID || x.OnDisk() != "" && x.OnDisk() != s.node {
			return nil, false
		}
		m.Source, m.Shared, m.InUse = x.Spec.Source, x.Spec.Shared, !x.Status.InUse.IsZero()
		if m.Source.Enforced {
			m.Size = x.Spec.Size
		}
		row.Spec.Volumes, volumes = append(row.Spec.Volumes, m), append(volumes, x)
	}
	return volumes, true
}

// follow returns a volume with the data that a running pod has, if that is a later version of its own.
func (s *resync) follow(x *object.PersistentVolume, p *object.Pod, m *object.PodVolume) *object.PersistentVolume {
	has, known := m.Source.Version(), x.Spec.Source.Version()
	if x.AwaitsSource() {
		known = x.Spec.Restoration.Lost
	}
	if !p.Status.Ready || has.Origin != known.Origin || has.Compare(known) <= 0 || m.Source.Remote || m.Source.Imported || x.Moving() || s.v.HasSecondName(x) ||
		datasource.IsOwned(s.v, has.ID, x) {
		return x
	}
	after := datasource.Lose(s.v, x, s.c.Time)
	datasource.Adopt(after, object.VolumeLocation{Node: s.node, Class: classOf(s.v, &m.Source), Source: m.Source})
	after.Spec.Size, after.Spec.Restoration.Backup = max(x.Spec.Size, m.Size), nil
	return after
}

// rivals returns the rows that cannot exist beside a row: that of its name, and the other writers of its volumes.
func (s *resync) rivals(row *object.Pod) (rows []*object.Pod) {
	if other, ok := state.Find[*object.Pod](s.v, row.Ref()); ok {
		rows = append(rows, other)
	}
	for _, volume := range row.Writers() {
		for other := range s.v.PodsMounting(volume) {
			if other.Writes(volume.Name) && !other.Over() && (other.Spec.Node != "" || other.Owner == row.Owner) {
				rows = append(rows, other)
			}
		}
	}
	return rows
}

// predecessor reports whether a rival of a reported pod is certain not to run. Either it has no node, or it is older
// and its node has not confirmed it: the former masters only started the reported pod after it had ended.
func (s *resync) predecessor(rival, p *object.Pod) bool {
	if rival.Spec.Node == "" {
		return true
	}
	_, exists := s.v.Get(object.Ref{Kind: object.KindNode, Name: rival.Spec.Node})
	return rival.Created < p.Created && !rival.Owner.IsZero() && !s.running[rival.Ref()] && (!exists || s.v.Resync(rival.Spec.Node).Undecided())
}
