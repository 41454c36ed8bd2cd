package volume

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/lookup"
)

// BackupRestoreCmd is `berth backup restore`.
type BackupRestoreCmd struct {
	lookup.VolumeArg
	ID          string          `name:"id" placeholder:"ID" help:"ID of the backup to restore, or its first characters, as berth backup list shows it. Default: the newest backup."`
	From        string          `placeholder:"[NAMESPACE/]VOLUME" help:"Restore a backup of this other volume, which does not have to exist any more."`
	AutoApprove bool            `help:"Skip the interactive approval."`
	Timeout     object.Duration `default:"24h" placeholder:"DURATION" help:"Maximum time to wait."`
}

// Help returns the details for --help.
func (BackupRestoreCmd) Help() string {
	return "The volume's node first downloads the backup while the pods keep running. They are then stopped, the data is replaced, and they start again. The former data is kept as a snapshot. " +
		"To restore the state of the cluster, use berth cluster recover."
}

// Run replaces the data of a volume by that of a backup.
func (c *BackupRestoreCmd) Run(s *cli.Session) error {
	cl, err := s.Connect()
	if err != nil {
		return err
	}
	x, err := lookup.FindVolume(s, cl, c.VolumeArg)
	if err != nil {
		return err
	}
	saved, err := c.choose(s, cl, x)
	if err != nil {
		return err
	}
	t := volumeTask{s: s, cl: cl, out: s.Stdout, timeout: c.Timeout.D(), file: fmt.Sprintf("The backup %s of %s %s.", saved.ID[:8], saved.Volume.Address(), age(saved.Time))}
	name := "backup-" + saved.ID[:8]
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
func (c *BackupRestoreCmd) choose(s *cli.Session, cl *client.Client, x *object.PersistentVolume) (object.BackupCopy, error) {
	of := x.Ref()
	if namespace, name, ok := strings.Cut(c.From, "/"); ok {
		of.Namespace, of.Name = namespace, name
	} else if c.From != "" {
		of.Name = c.From
	}
	if !object.IsName(of.Namespace) || !object.IsSnapshotName(of.Name) {
		return object.BackupCopy{}, &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("--from %q is not the name of a volume", c.From), Hint: "Write VOLUME or NAMESPACE/VOLUME. To choose one of the volume's own backups, use --id."}
	}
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
	id, err := t.cl.StartVolumeTask(t.s.Ctx, x.Ref(), task)
	if err != nil {
		return err
	}
	if x.Spec.Node == "" {
		fmt.Fprintf(t.out, "%s has no node yet. The node of its first pod restores the backup before that pod starts.\n", x.Ref())
		return nil
	}
	ctx, cancel := context.WithTimeout(t.s.Ctx, t.timeout)
	defer cancel()
	defer t.showProgress(x.Ref())()
	stale := x.Status.Data.Trouble // of an earlier task
	_, err = t.cl.WaitFor(ctx, x.Ref(), func(o object.Object) (bool, error) {
		y, ok := o.(*object.PersistentVolume)
		switch {
		case !ok || y.Spec.Task == nil || y.Spec.Task.ID != id:
			return false, object.Errorf(object.CodeConflict, x.Ref(), "got another task in the meantime")
		case y.Status.Data.Trouble != "" && y.Status.Data.Trouble != stale:
			return false, &object.Error{Code: object.CodeUnavailable, Ref: x.Ref(), Message: y.Status.Data.Trouble, Hint: "Its node keeps trying. To restore another backup instead, use --id."}
		}
		return y.Status.Data.Done == id, nil
	})
	if err == nil {
		fmt.Fprintf(t.out, "%s is restored, and its pods start.\n", x.Ref())
	}
	return err
}
