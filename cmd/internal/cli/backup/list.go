package backup

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/view"
)

// BackupListCmd is `berth backup list`.
type BackupListCmd struct {
	cli.NamespaceFlags
	Backup string `arg:"" optional:"" complete:"backup" help:"Name of the backup block. Default: all in the namespace."`
	Volume string `complete:"volume" placeholder:"NAME" help:"List only the backups of this volume, which need not exist any more."`
	cli.JSONFlag
}

// Help returns the details for --help.
func (BackupListCmd) Help() string {
	return "The masters read the list from the store. It shows the volumes that you may read, and the cluster state if you are an administrator. " +
		"Without a name, it searches all stores that serve the namespace, including those of the administrators."
}

// Run lists stored backups. If a store cannot be read, it prints those of the others before it fails.
func (c *BackupListCmd) Run(s *cli.Session) error {
	cl, err := s.Connect()
	if err != nil {
		return err
	}
	copies, failure := c.copies(s, cl)
	switch {
	case len(copies) == 0 && failure != nil:
	case c.JSON:
		err = s.JSON(append([]object.BackupCopy{}, copies...))
	case len(copies) > 0:
		err = view.BackupCopies(s.Stdout, copies, time.Now(), s.Style(s.Stdout))
	case c.Volume == "" && c.Backup == "" && c.AllNamespaces:
		fmt.Fprintln(s.Stderr, "There are no stored backups that you can list. To search the stores of the administrators, use -n NAMESPACE.")
	case c.Volume == "" && c.Backup == "":
		fmt.Fprintln(s.Stderr, "There are no stored backups here. To search the stores of other namespaces, add -A or --volume NAME.")
	default:
		fmt.Fprintln(s.Stderr, "There are no stored backups.")
	}
	return cmp.Or(failure, err)
}

func (c *BackupListCmd) copies(s *cli.Session, cl *client.Client) (all []object.BackupCopy, failure error) {
	var volume object.Ref
	var existing *object.PersistentVolume
	if c.Volume != "" {
		var err error
		if volume, err = parseRef(s, c.Volume, c.NamespaceFlags, object.KindVolume); err != nil {
			return nil, err
		}
		if c.Backup == "" {
			return cl.VolumeCopies(s.Ctx, volume)
		}
		if existing, err = client.Get[*object.PersistentVolume](s.Ctx, cl, volume); err != nil && !object.IsCode(err, object.CodeNotFound) {
			return nil, err
		}
	}
	backups, err := findBackups(s, cl, c.Backup, c.NamespaceFlags)
	if err != nil {
		return nil, err
	}
	for _, b := range backups {
		copies, err := cl.BackupCopies(s.Ctx, b.Ref())
		failure = cmp.Or(failure, err)
		all = append(all, slices.DeleteFunc(copies, func(x object.BackupCopy) bool { return c.Volume != "" && !x.IsOf(volume, existing) })...)
	}
	if c.Backup == "" && !c.AllNamespaces && failure == nil {
		all, failure = c.addOtherStores(s, cl, all)
	}
	slices.SortFunc(all, func(a, b object.BackupCopy) int { return cmp.Or(a.Time.Compare(b.Time), cmp.Compare(a.ID, b.ID)) })
	return all, failure
}

// addOtherStores adds the backups of the namespace's volumes that are in the stores of the administrators. A team cannot
// repair those, so their failure is only a warning.
func (c *BackupListCmd) addOtherStores(s *cli.Session, cl *client.Client, own []object.BackupCopy) ([]object.BackupCopy, error) {
	namespace, err := s.Namespace(c.NamespaceFlags)
	if err != nil {
		return own, err
	}
	copies, err := cl.VolumeCopies(s.Ctx, object.Ref{Kind: object.KindVolume, Namespace: namespace, Name: "*"})
	if err != nil {
		fmt.Fprintln(s.Stderr, "Warning: the list may be incomplete:", err)
	}
	listed := map[string]bool{}
	for _, x := range own {
		listed[x.ID] = true
	}
	return append(own, slices.DeleteFunc(copies, func(x object.BackupCopy) bool { return listed[x.ID] })...), nil
}
