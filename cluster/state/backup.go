package state

import "github.com/berthdev/berth/cluster/object"

// BackupWith returns the backup through which the volumes of a namespace reach a store, or nil. Stored backups
// are known by their store, so that they stay usable when the block is renamed or declared again.
func (v *Snapshot) BackupWith(store, namespace string) *object.Backup {
	for b := range All[*object.Backup](v, object.KindBackup) {
		if b.Spec.Store() == store && b.Serves(namespace) {
			return b
		}
	}
	return nil
}
