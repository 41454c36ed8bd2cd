package volume

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/berthdev/berth/cluster/durable"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/node/tarfile"
)

// save takes a snapshot of a volume and writes it to a file. The download runs beside the task, because a
// node without room for a copy sends the data itself while the task lasts.
func (t *volumeTask) save(x *object.PersistentVolume, name string, c *VolumeSnapshotCmd) error {
	if c.To == "-" && cli.IsTerminal(t.s.Stdout) {
		return &object.Error{Code: object.CodeInvalid, Message: "cannot print a tar archive to a terminal", Hint: "Redirect the output, or name a file with --to."}
	}
	if c.Name == "" {
		t.file = c.To
	}
	if err := t.approve(x, object.VolumeSnapshot, name, c.AutoApprove); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(t.s.Ctx)
	defer cancel()
	taken, downloaded := make(chan struct{}), make(chan error, 1)
	var size int64
	read := func(w io.Writer) (err error) {
		size, err = t.download(ctx, x.Ref(), name, w, taken)
		return err
	}
	go func() {
		if c.To == "-" {
			downloaded <- read(display.Raw(t.s.Stdout))
		} else {
			downloaded <- durable.Write(c.To, 0o600, read)
		}
	}()
	if err := t.perform(x, object.VolumeSnapshot, name); err != nil {
		cancel()
		if failed := <-downloaded; failed != nil && size > 0 && !errors.Is(failed, context.Canceled) {
			return errors.Join(err, failed)
		}
		return err
	}
	close(taken)
	err := <-downloaded
	if c.Name == "" { // it was only needed for the file
		err = errors.Join(err, t.forget(x.Ref(), name))
	}
	if err == nil {
		to := c.To
		if to == "-" {
			to = "the standard output"
		}
		fmt.Fprintf(t.out, "%s is in %s.\n", object.Bytes(size).Human(), to)
	}
	return err
}

// download writes the archive of a snapshot and verifies it. Until taken is closed it waits for the node to
// have it.
func (t *volumeTask) download(ctx context.Context, volume object.Ref, name string, w io.Writer, taken <-chan struct{}) (int64, error) {
	again := time.NewTicker(250 * time.Millisecond)
	defer again.Stop()
	for last := false; ; {
		r, copied := io.Pipe()
		verified := make(chan error, 1)
		go func() {
			_, err := tarfile.Verify(r)
			r.CloseWithError(err)
			verified <- err
		}()
		size, err := t.cl.ReadSnapshot(ctx, volume, name, io.MultiWriter(w, copied))
		copied.Close()
		if damage := <-verified; err == nil && damage != nil {
			err = fmt.Errorf("the archive that the node has sent cannot be used: %w", damage)
		}
		if last || size > 0 || err == nil {
			return size, err
		}
		select {
		case <-ctx.Done():
			return 0, ctx.Err()
		case <-taken:
			last = true
		case <-again.C:
		}
	}
}

// load replaces the data of a volume by that of an archive. The node verifies it before a pod stops.
func (t *volumeTask) load(x *object.PersistentVolume, file string, approved bool) (err error) {
	if t.file, err = describeArchive(file); err != nil {
		return &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("the archive %s cannot be restored: %v", file, err), Hint: "Nothing was changed. Use a complete archive, as berth volume snapshot --to writes it."}
	}
	name := "file-" + time.Now().UTC().Format("20060102-150405")
	if err := t.approve(x, object.VolumeRestore, name, approved); err != nil {
		return err
	}
	fmt.Fprintf(t.out, "Sending %s to %s.\n", file, x.Spec.Node)
	if err := t.cl.WriteSnapshot(t.s.Ctx, x.Ref(), name, func() (io.ReadCloser, error) { return os.Open(file) }); err != nil {
		return err
	}
	return t.restoreTransient(x, name)
}

// describeArchive verifies an archive, and returns its size and age for the question.
func describeArchive(file string) (string, error) {
	is, err := os.Stat(file)
	switch {
	case err != nil:
		return "", err
	case is.IsDir():
		return "", errors.New("it is a directory")
	case !is.Mode().IsRegular(): // a pipe can be read only once
		return "The node verifies the archive before it replaces anything.", nil
	}
	f, err := os.Open(file)
	if err != nil {
		return "", err
	}
	defer f.Close()
	s, err := tarfile.Verify(f)
	checksum := "It is complete, and has no checksum."
	if s.Checked {
		checksum = "Its checksum is valid."
	}
	return fmt.Sprintf("The archive has %s in %s, and %s. %s", object.Bytes(is.Size()).Human(), cli.Plural(s.Files, "file"), age(is.ModTime()), checksum), err
}
