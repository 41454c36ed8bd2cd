package fake

import (
	"github.com/berthdev/berth/cluster/object"
)

// Copying says how a node behaves as the target of moves. By default it completes each step immediately.
type Copying struct {
	Hold    object.MovePhase // it does not complete the work of this phase
	Trouble string           // every step fails with this message
}

// SetCopying changes how the node copies volumes, also for the steps that it holds.
func (n *Node) SetCopying(c Copying) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.data.copying = c
	for _, o := range n.data.incoming {
		n.receive(o)
	}
}

// reportKey returns the key of a report. A node can have both the data of a volume and its copy.
func reportKey(r *object.VolumeReport) object.Ref {
	key := r.Ref
	if r.Copy {
		key.Name += "/copy"
	}
	return key
}

// receive reports the step of a move whose target the node is; Node.mu is held.
func (n *Node) receive(o *object.PersistentVolume) {
	m, d := o.Spec.Move, &n.data
	r := &object.VolumeReport{Ref: o.Ref(), Copy: true}
	if m.Step() == "" || m.To.Node != n.cfg.Name {
		delete(d.incoming, o.Ref())
		delete(d.all, reportKey(r))
		return
	}
	d.incoming[o.Ref()], d.copied[m.To.Source.ID] = o, o.Status.Data
	if done, _ := o.Copied(); done {
		return
	}
	r.ID, r.Data = m.To.Source.ID, object.VolumeData{Done: m.Step(), Trouble: d.copying.Trouble}
	if total := o.Status.Data.Total(); m.Phase == d.copying.Hold {
		r.Data = object.VolumeData{Progress: &object.Transfer{Done: total / 2, Total: total}}
	}
	d.all[reportKey(r)], d.dirty[reportKey(r)] = r, true
	n.kick()
}
