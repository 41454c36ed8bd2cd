package backup

import (
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/lookup"
	"github.com/berthdev/berth/cmd/internal/cli/volume"
)

// BackupCmd groups the commands for backups.
type BackupCmd struct {
	List    BackupListCmd           `cmd:"" default:"withargs" help:"List the stored backups of volumes and of the cluster state."`
	Run     BackupRunCmd            `cmd:"" help:"Run a backup now."`
	Verify  BackupVerifyCmd         `cmd:"" help:"Check all data in the store of a backup, and make a trial restore of each volume."`
	Restore volume.BackupRestoreCmd `cmd:"" help:"Replace the data of a volume by that of a backup."`
}

// findBackups returns the backup with a name, or all backups of the namespace if the name is empty.
func findBackups(s *cli.Session, cl *client.Client, name string, f cli.NamespaceFlags) ([]*object.Backup, error) {
	if name == "" {
		namespace, err := s.Namespace(f)
		if err != nil {
			return nil, err
		}
		return client.List[*object.Backup](s.Ctx, cl, object.KindBackup, client.ListOptions{Namespace: namespace})
	}
	ref, err := parseRef(s, name, f, object.KindBackup)
	if err != nil {
		return nil, err
	}
	b, err := client.Get[*object.Backup](s.Ctx, cl, ref)
	if err != nil {
		return nil, lookup.WithNames(s, cl, ref, err)
	}
	return []*object.Backup{b}, nil
}

// findBackup returns the backup with a name, or the only writable one of the namespace if the name is empty.
func findBackup(s *cli.Session, cl *client.Client, name string, f cli.NamespaceFlags) (*object.Backup, error) {
	backups, err := findBackups(s, cl, name, f)
	if writable := slices.DeleteFunc(slices.Clone(backups), func(b *object.Backup) bool { return b.Spec.ReadOnly }); len(writable) > 0 {
		backups = writable
	}
	switch {
	case err != nil:
		return nil, err
	case len(backups) == 0:
		hint := "Declare a backup block. Only administrators can run a backup that covers several namespaces."
		if others, err := client.List[*object.Backup](s.Ctx, cl, object.KindBackup, client.ListOptions{}); err == nil && len(others) > 0 {
			hint = "Name one of another namespace: " + asArguments(others)
		}
		return nil, &object.Error{Code: object.CodeNotFound, Message: "this namespace has no backup", Hint: hint}
	case len(backups) > 1:
		return nil, &object.Error{Code: object.CodeInvalid, Message: "there are several backups", Hint: "Name one: " + asArguments(backups)}
	}
	return backups[0], nil
}

// asArguments lists the arguments that select each backup.
func asArguments(backups []*object.Backup) string {
	var names []string
	for _, b := range backups {
		names = append(names, "-n "+b.Namespace+" "+b.Name)
	}
	return strings.Join(names, ", ")
}

// parseRef reads the name of an object that must be of a kind.
func parseRef(s *cli.Session, text string, f cli.NamespaceFlags, kind object.Kind) (object.Ref, error) {
	ref, err := lookup.ParseRef(s, text, f, kind)
	if err == nil && ref.Kind != kind {
		err = object.Errorf(object.CodeInvalid, ref, "is not a %s", kind)
	}
	return ref, err
}
