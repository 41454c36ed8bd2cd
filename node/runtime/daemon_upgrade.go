package runtime

import (
	"context"
	"os/exec"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// containerd runs the shim from PATH for each new pod, and may not understand the shim of another release. A package
// upgrade restarts only the system's containerd, so the private one has to follow by itself.

const (
	shimProgram    = "containerd-shim-runc-v2"
	programsPeriod = 5 * time.Second
	programsSettle = time.Second // for how long replaced files must stay unchanged
)

// programs identifies the files of containerd and its shim. A missing file has the zero value.
type programs [2]programFile

type programFile struct {
	inode   uint64
	changed unix.Timespec
}

func (d *daemon) installed() (p programs) {
	for i, name := range []string{d.path, shimProgram} {
		var s unix.Stat_t
		if path, err := exec.LookPath(name); err == nil && unix.Stat(path, &s) == nil {
			p[i] = programFile{s.Ino, s.Ctim}
		}
	}
	return p
}

// awaitEnd returns when containerd has ended or the daemon is stopping. If the programs are replaced by usable ones, it
// ends containerd itself and returns true. Meanwhile, it limits the size of the log.
func (d *daemon) awaitEnd() (replaced bool) {
	var previous, refused programs
	for pause := programsPeriod; ; {
		select {
		case <-d.stopping:
			return false
		case <-d.exit:
			return false
		case <-time.After(pause):
		}
		d.trimLog()
		current := d.installed()
		if pause = programsPeriod; current != previous && current != d.launched {
			pause = programsSettle
		}
		complete := current == previous && !slices.Contains(current[:], programFile{}) // files are replaced one by one
		if previous = current; !complete || current == d.launched {
			continue
		}
		ctx, cancel := context.WithTimeout(context.Background(), daemonStop)
		err := CheckContainerd(ctx, d.path)
		cancel()
		if err == nil {
			d.log.Info("containerd was replaced; restarting it", "path", d.path)
			d.end()
			return true
		}
		if current != refused {
			d.log.Error("containerd was replaced by a program that cannot be used; the old one keeps running", "path", d.path, "error", err)
		}
		refused = current
	}
}
