package admission

import (
	"fmt"

	"github.com/berthdev/berth/cluster/object"
)

// BackupStores refuses two backups with one store. The retention of each would delete what the other keeps.
func BackupStores(w *Write) error {
	var all []*object.Backup
	for o := range w.Written() {
		b, ok := o.(*object.Backup)
		if !ok {
			continue
		}
		if all == nil {
			all = as[*object.Backup](w.eventually(object.KindBackup))
		}
		for _, other := range all {
			if other.Ref() != b.Ref() && other.Spec.Store() == b.Spec.Store() {
				return refuse(object.CodeExists, b.Ref(), fmt.Sprintf("has the same store as another backup: %s", b.Spec.Store()), "Give each backup its own directory or prefix.")
			}
		}
	}
	return nil
}
