package simulation

import (
	"fmt"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
)

// reinstall lets a machine return with a blank disk. Its node and its pods are still in the state.
func (w *world) reinstall(m *machine) {
	w.logf("node %s is reinstalled", m.name)
	m.disconnect(w.now, false)
	m.data, m.reinstalled, w.atRest = nil, true, false
	w.pass(nodeTimeout + time.Second)
	m.reconnect(w.now)
	w.pass(time.Minute)
	report := object.Changeset{Author: "node/" + m.name}
	for x := range w.state().VolumesOf(m.ref()) {
		if m.hasLost(x) {
			status := x.Status
			status.Data.Trouble = "its data is missing on its node"
			report.SetStatus(x, &status)
		}
	}
	w.require("no write is refused forever", w.write(report))
}

// hasLost reports whether a volume has been in use on a machine's disk, and is not there.
func (m *machine) hasLost(x *object.PersistentVolume) bool {
	_, has := m.data[x.Spec.Source.ID]
	return !has && x.OnDisk() == m.name && !x.Status.InUse.IsZero()
}

// findsUsedVolumes returns an error if a pod would create an empty volume in the place of one that its machine has lost.
func (w *world) findsUsedVolumes(m *machine, p *object.Pod) error {
	for _, mount := range p.Spec.Volumes {
		if x, ok := state.Find[*object.PersistentVolume](w.state(), mount.Ref(p.Namespace)); ok && m.reinstalled && m.hasLost(x) {
			return fmt.Errorf("%s starts on %s, which has lost %s", p.Ref(), m.name, x.Ref())
		}
	}
	return nil
}

// decideMissing approves the plan of berth backup restore.
func (w *world) decideMissing(volume object.Ref, empty bool) error {
	request := plan.DataRequest{Volume: volume, Empty: empty}
	planned, err := w.masters.restoreData(request)
	if err != nil {
		return err
	}
	request.Approve = planned.Digest
	_, err = w.masters.restoreData(request)
	w.atRest = false
	return err
}
