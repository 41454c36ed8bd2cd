package rights

import (
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// administer is the right that only administrators have, and those whose grants allow as much.
var administer = object.Right{May: object.MayGrant, Host: true}

// forBackups returns the missing right for a change that sends data to a store, or takes data from one.
func (x *View) forBackups(c *object.PlannedChange, verb string) *Missing {
	for _, side := range []object.Any{c.Before, c.After} {
		if b, ok := side.Object.(*object.Backup); ok && b.ClusterWide() {
			return x.Need(c.Ref, verb, administer, "it backs up more than the volumes of its own namespace")
		}
	}
	switch o := c.After.Object.(type) {
	case *object.Backup:
		return x.Need(c.Ref, verb, object.Right{May: object.MayWrite, Kind: object.KindVolume, Namespace: o.Namespace}, "it copies the data of volumes and stops their writers")
	case *object.PersistentVolume:
		before, _ := c.Before.Object.(*object.PersistentVolume)
		if t := o.Spec.Task; t != nil && t.Backup != nil && !t.Backup.Copy.Volume.IsZero() && (before == nil || before.Spec.Task == nil || before.Spec.Task.ID != t.ID) {
			return x.Need(t.Backup.Copy.Volume, "restore the backup of", on(object.MayWrite, t.Backup.Copy.Volume), "")
		}
	}
	if c.Ref.Kind == object.KindSecret {
		for b := range state.All[*object.Backup](x.v, object.KindBackup, state.InNamespace(c.Ref.Namespace)) {
			if b.ClusterWide() && b.SecretRef() == c.Ref {
				return x.Need(c.Ref, verb, administer, "it has the passphrase of a backup of the whole cluster")
			}
		}
	}
	return nil
}
