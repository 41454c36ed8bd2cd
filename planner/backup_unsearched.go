package planner

import (
	"fmt"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/overlay"
)

// refuseUnsearchedVolumes refuses a plan that would start a volume empty, although a store that has not answered
// since a recovery may have its data. A plan that takes the volume out of that backup gives the data up.
func (m *Planner) refuseUnsearchedVolumes(p *object.Plan) error {
	for b := range state.All[*object.Backup](m.State, object.KindBackup) {
		if !b.Status.Unsearched {
			continue
		}
		after, stays := overlay.Of(m.State, p).Get(b.Ref()).(*object.Backup)
		if !stays {
			continue
		}
		for _, c := range p.Forecast.Data {
			volume := &object.PersistentVolume{Meta: object.Meta{Kind: object.KindVolume, Namespace: c.Volume.Namespace, Name: c.Volume.Name}}
			if c.What == object.DataNew && after.Covers(volume) {
				return m.errUnsearched(c.Volume, b)
			}
		}
	}
	return nil
}

func (m *Planner) errUnsearched(volume object.Ref, b *object.Backup) error {
	e := object.Errorf(object.CodeInvalid, volume, "would start empty, but a backup store that has been unreadable since the recovery may have its data")
	e.Hint = "Ask an administrator to repair the store, and plan again."
	if m.reads(b.Ref()) {
		e.Hint = fmt.Sprintf("Repair the store, and plan again; berth backup list -n %s %s shows its error. If its location or secret has changed, apply that first with --target. "+
			"If the store is lost, remove its backup block.", b.Namespace, b.Name)
	}
	return e
}
