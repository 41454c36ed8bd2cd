package runtime

import (
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"syscall"

	"github.com/containerd/containerd/api/types/runc/options"
	containerd "github.com/containerd/containerd/v2/client"
	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/node/runtime/container"
)

// A shim runs the OCI runtime for each command and signal during the whole life of a container, and a package can replace
// that program meanwhile. For example, Docker's package moves runc from /usr/sbin to /usr/bin, and for some seconds there
// is no runc at all.

// ociRuntime describes an installed OCI runtime.
type ociRuntime struct {
	programFile
	runc              bool // it is runc: see start.go
	recursiveReadOnly bool // see protectSubmounts
}

// findRuntime updates r.oci to the OCI runtime that is installed now. It returns an error if there is none.
func (r *Runtime) findRuntime() error {
	file, err := findProgram(r.cfg.RuntimeBinary)
	if err != nil {
		return err
	}
	if known := r.oci.Load(); known != nil && known.programFile == file {
		return nil
	}
	r.oci.Store(&ociRuntime{
		programFile:       file,
		runc:              isRunc(r.ctx, file.path),
		recursiveReadOnly: supportsRecursiveReadOnly(r.ctx, file.path),
	})
	return nil
}

// withRuntime selects the shim and the OCI runtime of a new container. The shims of a private containerd have our PATH,
// so they get only the name, and find the program wherever it moves. Another containerd may have another PATH.
func (r *Runtime) withRuntime() containerd.NewContainerOpts {
	program := r.cfg.RuntimeBinary
	if r.daemon == nil || strings.Contains(program, "/") {
		program = r.oci.Load().path
	}
	return containerd.WithRuntime(shimRuntime, &options.Options{BinaryName: program, Root: r.cfg.runcRoot(), NoNewKeyring: true})
}

// ensureRuntimeOf returns an *container.UnavailableError unless the shim of a container can find its OCI runtime. If the
// program has only moved, it restores the path.
func (r *Runtime) ensureRuntimeOf(id string) error {
	program := r.recordedProgram(id, bundleRuntime)
	if program == "" {
		return nil
	}
	if _, err := exec.LookPath(program); err == nil {
		return nil
	}
	r.linkMovedPrograms()
	_, err := findProgram(program)
	return err
}

// signalDirectly sends a signal to the first process of a container without the OCI runtime.
func (r *Runtime) signalDirectly(s container.Status, sig syscall.Signal) error {
	if s.State != container.Running {
		return nil
	}
	process, err := unix.PidfdOpen(s.PID, 0)
	if err == nil {
		defer unix.Close(process)
		if !r.cgroups.has(s.ID, s.PID) {
			return nil // it has ended, and another process has its ID
		}
		err = unix.PidfdSendSignal(process, sig, nil, 0)
	}
	if err != nil && !errors.Is(err, unix.ESRCH) {
		return fmt.Errorf("cannot send a signal to container %s: %w", s.ID, err)
	}
	return nil
}
