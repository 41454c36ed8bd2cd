package backup

import (
	"crypto/rand"
	"fmt"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// runFlags are the arguments of the commands that start a run.
type runFlags struct {
	cli.NamespaceFlags
	Backup string `arg:"" optional:"" complete:"backup" help:"Name of the backup block. Default: the only one in the namespace."`
	Detach bool   `short:"d" help:"Return immediately, without following the run."`
	cli.JSONFlag
}

// BackupRunCmd is `berth backup run`.
type BackupRunCmd struct{ runFlags }

// Help returns the details for --help.
func (BackupRunCmd) Help() string {
	return "The run starts after any current run has finished, also during a freeze. It may stop the pods that write volumes, for at most the backup's max_stop. " +
		"The exit code is 4 if anything was not saved, or if the store refused to delete expired backups. Ctrl-C does not stop the run."
}

// Run requests a run and follows it.
func (c *BackupRunCmd) Run(s *cli.Session) error { return c.start(s, false) }

// BackupVerifyCmd is `berth backup verify`.
type BackupVerifyCmd struct{ runFlags }

// Help returns the details for --help.
func (BackupVerifyCmd) Help() string {
	return "The leader downloads and checks everything in the store, and opens the newest cluster state with the keys that were saved with it. " +
		"Each volume's node then restores its newest backup beside the data, and deletes the result. No pod is stopped. " +
		"The exit code is 4 if the store is damaged or cannot be read, or if a trial restore fails. Ctrl-C does not stop the verification."
}

// Run requests a verification and follows it.
func (c *BackupVerifyCmd) Run(s *cli.Session) error { return c.start(s, true) }

func (c *runFlags) start(s *cli.Session, verify bool) error {
	cl, err := s.Connect()
	if err != nil {
		return err
	}
	b, err := findBackup(s, cl, c.Backup, c.NamespaceFlags)
	if err != nil {
		return err
	}
	request, err := cl.RunBackup(s.Ctx, b.Ref(), object.BackupRequest{ID: strings.ToLower(rand.Text()[:12]), Verify: verify})
	if err != nil {
		return err
	}
	where := fmt.Sprintf("See its result with: berth describe -n %s backup/%s", b.Namespace, b.Name)
	switch {
	case c.Detach && c.JSON:
		return s.JSON(request)
	case c.Detach:
		fmt.Fprintf(s.Stdout, "Requested a run of %s. %s\n", b.Ref(), where)
		return nil
	}
	status, err := follow(s, cl, b.Ref(), request.ID)
	if s.Ctx.Err() != nil {
		fmt.Fprintf(s.Stderr, "\nInterrupted. The run continues. %s\n", where)
		return cli.ExitCode(cli.ExitError)
	}
	if err != nil {
		return err
	}
	run := status.Run
	for _, warning := range run.Warnings {
		fmt.Fprintln(s.Stderr, "Warning:", warning)
	}
	if c.JSON {
		if err := s.JSON(run); err != nil {
			return err
		}
	} else if run.Failed == 0 {
		fmt.Fprintln(s.Stdout, success(b, run))
	}
	if run.Failed == 0 {
		return nil
	}
	for _, message := range run.Errors {
		s.PrintError(&object.Error{Code: object.CodeUnavailable, Message: message})
	}
	if more := run.Failed - len(run.Errors); more > 0 {
		fmt.Fprintf(s.Stderr, "There were %d more errors.\n", more)
	}
	if slices.Equal(run.Errors, []string{status.Retention}) {
		fmt.Fprintln(s.Stderr, "Everything was saved. Only the removal of expired backups has failed.")
	} else if run.Saved > 0 {
		fmt.Fprintf(s.Stderr, "The backup is incomplete. It saved %s.\n", phrase.Plural(run.Saved, "volume"))
	}
	return cli.ExitCode(cli.ExitFailed)
}

func success(b *object.Backup, run *object.BackupRun) string {
	took := phrase.Duration(run.Ended.Sub(run.Began))
	if run.Restored > 0 {
		return fmt.Sprintf("Verified %s in %s, with a trial restore of %s. No damage was found.", b.Spec.Store(), took, phrase.Plural(run.Restored, "volume"))
	}
	if run.Verify {
		return fmt.Sprintf("Verified %s in %s. No damage was found.", b.Spec.Store(), took)
	}
	var what []string
	if b.Spec.Cluster {
		what = append(what, clusterContents(b))
	}
	if len(b.Spec.Volumes) > 0 {
		what = append(what, phrase.Plural(run.Saved, "volume"))
	}
	return fmt.Sprintf("Backed up %s (%s) in %s. Added %s to %s.", strings.Join(what, " and "), run.Size.Human(), took, run.Added.Human(), b.Spec.Store())
}

// clusterContents names what a backup of the cluster saves besides volumes.
func clusterContents(b *object.Backup) string {
	if b.Spec.Images {
		return "the cluster state with its images"
	}
	return "the cluster state"
}

// follow prints the progress of a run to standard error, and returns the status with which it has ended.
func follow(s *cli.Session, cl *client.Client, ref object.Ref, id string) (ended object.BackupStatus, err error) {
	p := &progress{s: s}
	volumes := &volumeWatch{s: s, cl: cl, progress: p}
	defer volumes.stop()
	watch := client.WatchOptions{Kinds: []object.Kind{object.KindBackup}, Namespace: ref.Namespace, Name: ref.Name}
	var m client.Mirror
	err = cl.WatchUntil(s.Ctx, watch, &m, func(changes []object.WatchEvent) (bool, error) {
		for _, e := range changes { // the next run may already have replaced it
			if b, ok := e.Object.Object.(*object.Backup); ok && b.Status.Run != nil && b.Status.Run.ID == id && !b.Status.Run.Active() {
				ended = b.Status
				return true, nil
			}
		}
		b, ok := m.Objects[ref].(*object.Backup)
		if !ok {
			return false, object.Errorf(object.CodeNotFound, ref, "was deleted while it ran")
		}
		run, asked := b.Status.Run, b.Status.Asked
		switch {
		case run != nil && run.ID == id:
			volumes.follow(run)
			p.step(stepText(b))
		case asked == nil || asked.ID != id:
			return false, object.Errorf(object.CodeConflict, ref, "has started another run, so the result of this one is no longer known")
		case run.Active():
			p.step("Waiting for the current run to end")
		}
		return false, nil
	})
	return ended, err
}

func stepText(b *object.Backup) string {
	switch run := b.Status.Run; {
	case run.Waits != "":
		return "Volume " + run.Volume.Namespace + "/" + run.Volume.Name + " waits because " + run.Waits
	case run.Step == object.BackupOpen:
		return "Opening " + b.Spec.Store()
	case run.Step == object.BackupVerify:
		return "Reading and checking " + b.Spec.Store()
	case run.Step == object.BackupFinish && b.Spec.Cluster:
		return "Saving " + clusterContents(b) + ", and removing expired backups"
	case run.Step == object.BackupFinish:
		return "Removing expired backups"
	}
	return "" // the watch of the volume reports this step
}
