package runtime

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	containerd "github.com/containerd/containerd/v2/client"
	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/node/internal/mounts"
)

// runc creates a container completely, except that its first process waits at a FIFO in runc's
// state directory before it executes the program. `runc start` only opens that FIFO for reading,
// but as a separate process it takes an eighth of the time to start a pod. So if the OCI runtime is
// runc, this code opens the FIFO itself. The shim is not involved and continues to show the
// container as "created", but handles signals, commands and its exit as usual. The container's
// record says that it is running.
const startFIFO = "exec.fifo"

// startPoll is how often a slow start checks whether ctx has ended, and how long a start waits that
// may be complete already.
const startPoll = 200 * time.Millisecond

// isRunc reports whether the OCI runtime is runc: others may use a file of the same name
// differently.
func isRunc(ctx context.Context, binary string) bool {
	out, err := exec.CommandContext(ctx, binary, "--version").Output()
	return err == nil && strings.HasPrefix(string(out), "runc version ")
}

// startFile returns the FIFO of a created container; empty if the OCI runtime has to start it.
func (r *Runtime) startFile(id string) string {
	if !r.oci.Load().runc {
		return ""
	}
	path := filepath.Join(r.cfg.runcRoot(), r.cfg.Namespace, id, startFIFO)
	if s, err := os.Lstat(path); err != nil || s.Mode().Type() != os.ModeNamedPipe {
		return ""
	}
	return path
}

// hideRoot unmounts a container's file system on the node, which is not needed once the container
// has its own mount. The shim accepts that it is missing. CreateNamespaces says what each mount
// costs.
func (r *Runtime) hideRoot(id string) {
	if r.daemon == nil { // the bundles of a foreign containerd are not ours
		return
	}
	_ = mounts.Unmount(filepath.Join(r.cfg.daemonState(), shimBundle, r.cfg.Namespace, id, "rootfs"))
}

// start starts the program of a created container, and returns when the container's first process
// has reacted.
func (r *Runtime) start(ctx context.Context, task containerd.Task, fifo string) error {
	if fifo == "" {
		return task.Start(ctx)
	}
	return openStart(ctx, fifo, int(task.Pid()))
}

func openStart(ctx context.Context, fifo string, pid int) error {
	process, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		return fmt.Errorf("its first process has ended: %w", err)
	}
	defer unix.Close(process)
	// Without O_NONBLOCK this would block if the process has ended.
	pipe, err := unix.Open(fifo, unix.O_RDONLY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return &os.PathError{Op: "open", Path: fifo, Err: err}
	}
	defer unix.Close(pipe)
	for {
		fds := []unix.PollFd{{Fd: int32(pipe), Events: unix.POLLIN}, {Fd: int32(process), Events: unix.POLLIN}}
		_, err := unix.Poll(fds, int(startPoll.Milliseconds()))
		switch {
		case err != nil && !errors.Is(err, unix.EINTR):
			return fmt.Errorf("cannot wait for the start: %w", err)
		case err == nil && fds[0].Revents&unix.POLLIN != 0:
			return os.Remove(fifo) // as `runc start` does: runc distinguishes created and running containers by it
		case err == nil && fds[1].Revents != 0:
			return errors.New("its first process has ended")
		case ctx.Err() != nil:
			return ctx.Err()
		}
	}
}

// finishStart completes the start of a container whose agent crashed after it had recorded the
// start. If the program is running already, no process writes to the FIFO.
func (r *Runtime) finishStart(ctx context.Context, id string, pid int) error {
	fifo := r.startFile(id)
	if fifo == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, startPoll)
	defer cancel()
	err := openStart(ctx, fifo, pid)
	if errors.Is(err, context.DeadlineExceeded) {
		err = os.Remove(fifo)
	}
	return err
}
