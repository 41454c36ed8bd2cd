package volume

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cmd/internal/cli"
)

// runWithoutPlan restores a backup of the volume named of, on masters of a release that leaves the choice to the client.
func (c *BackupRestoreCmd) runWithoutPlan(t *volumeTask, x *object.PersistentVolume, of object.Ref) error {
	s, cl := t.s, t.cl
	saved, err := c.choose(s, cl, of)
	if err != nil {
		return err
	}
	t.file = describeBackup(&saved)
	name := plan.SnapshotOf(&saved)
	fetch := object.VolumeTask{Do: object.VolumeFetch, Snapshot: name, Backup: &object.VolumeBackup{Copy: saved}}
	if x.Spec.Node == "" || x.Refilling() {
		return t.refill(x, fetch, c.AutoApprove)
	}
	if err := t.approve(x, object.VolumeRestore, name, c.AutoApprove); err != nil {
		return err
	}
	if x, err = t.executeTask(x.Ref(), fetch); err != nil {
		return err
	}
	return t.restoreTransient(x, name)
}

// choose returns the backup that the flags select.
func (c *BackupRestoreCmd) choose(s *cli.Session, cl *client.Client, of object.Ref) (object.BackupCopy, error) {
	copies, err := cl.VolumeCopies(s.Ctx, of)
	copies = slices.DeleteFunc(copies, func(y object.BackupCopy) bool { return !strings.HasPrefix(y.ID, strings.ToLower(c.ID)) })
	list := fmt.Sprintf("See: berth backup list -n %s --volume %s", of.Namespace, of.Name)
	switch {
	case err != nil && len(copies) == 0:
		return object.BackupCopy{}, err
	case err != nil && c.ID == "":
		return object.BackupCopy{}, &object.Error{Code: object.CodeInvalid, Ref: of, Message: "may have a newer backup: " + err.Error(),
			Hint: "To restore a backup from another store, name it with --id. " + list}
	case len(copies) == 0:
		return object.BackupCopy{}, &object.Error{Code: object.CodeNotFound, Ref: of, Message: strings.TrimSpace("has no backup " + c.ID), Hint: list}
	case len(copies) > 1 && c.ID != "":
		return object.BackupCopy{}, &object.Error{Code: object.CodeInvalid, Ref: of, Message: fmt.Sprintf("has %d backups whose IDs begin with %s", len(copies), c.ID), Hint: list}
	}
	return slices.MaxFunc(copies, func(a, b object.BackupCopy) int { return cmp.Or(a.Time.Compare(b.Time), strings.Compare(a.ID, b.ID)) }), nil
}

// refill gives a volume that has no data that of a backup. It waits for that if the volume has a node.
func (t *volumeTask) refill(x *object.PersistentVolume, task object.VolumeTask, approved bool) error {
	if approved {
		fmt.Fprintln(t.out, t.file)
	} else if err := t.s.Confirm(fmt.Sprintf("Restore %s, which has no data?", x.Ref()), t.file); err != nil {
		return err
	}
	if _, err := t.cl.StartVolumeTask(t.s.Ctx, x.Ref(), task); err != nil {
		return err
	}
	return t.awaitRefill(x.Ref())
}
