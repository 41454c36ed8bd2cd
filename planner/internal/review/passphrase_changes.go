package review

import (
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// warnOfChangedPassphrases warns of a backup that would no longer open a store which it has written.
func (rv *reviewer) warnOfChangedPassphrases(v *state.Snapshot, _ *object.Plan) {
	for was := range state.All[*object.Backup](v, object.KindBackup) {
		b, stays := rv.after.Get(was.Ref()).(*object.Backup)
		if !stays || was.Status.Good.IsZero() || was.Spec.Store() != b.Spec.Store() {
			continue
		}
		before, existed := state.Find[*object.Secret](v, b.SecretRef())
		after, exists := rv.after.Get(b.SecretRef()).(*object.Secret)
		if existed && exists && before.Spec.Data[object.BackupPassphrase].Digest != after.Spec.Data[object.BackupPassphrase].Digest {
			rv.warn(b.Ref(), "secret", "The passphrase of a backup changes", "Backups fail unless the store knows the new passphrase. Add it to each of its repositories with restic key add before you apply this plan.")
		}
	}
}
