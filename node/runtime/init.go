package runtime

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/berthdev/berth/node/runtime/container"
)

// Containers that need an init process get the node's catatonit, as those of Podman do. It is linked
// statically, so it runs in any image, and each instance has about 50 KiB of memory of its own; this program
// would have about 10 MiB, and threads that count against the container's limit. The mount keeps the file
// that the container has started with, also when the package is upgraded.

// initTarget is the path of the init program in containers.
const initTarget = "/.berth-init"

// initPrograms are the places where distributions install catatonit.
var initPrograms = []string{"catatonit", "/usr/libexec/catatonit/catatonit", "/usr/libexec/podman/catatonit"}

// FindInit returns the path of the init program on this machine.
func FindInit() (string, error) {
	for _, name := range initPrograms {
		if path, err := exec.LookPath(name); err == nil {
			return filepath.Abs(path)
		}
	}
	return "", errors.New("reap and share_pid need catatonit, which this node does not have; install the package catatonit there")
}

// initMount returns the mount of the init program.
func initMount() (container.Mount, error) {
	program, err := FindInit()
	return container.Mount{Source: program, Target: initTarget, ReadOnly: true}, err
}

// A PID namespace ends with its first process, so it cannot be pinned like the other namespaces. In a pod that
// shares one, that process is the init program in a container of its own, the pause container. Like the pod's
// shim, it starts with the first container and ends with the last one, and callers do not see it.

// pauseName is the name of pause containers. The names that users give have no dots.
const pauseName = "pod.pause"

// pauseMemory is the request and the limit of a pause container. With equal values the kernel kills it last;
// the OCI runtime needs this much for the start.
const pauseMemory = 32 << 20

// joinPID sets the PID namespace of a container that shares one, and starts the pod's pause container if none
// is running. The pod must not be locked.
func (r *Runtime) joinPID(ctx context.Context, s *container.Spec) error {
	if !s.SharePID {
		return nil
	}
	program, err := initMount()
	if err != nil {
		return err
	}
	pause := container.Spec{
		Pod: s.Pod, Name: pauseName, Image: s.Image, Namespaces: container.Namespaces{Net: s.Namespaces.Net},
		Command: []string{initTarget, "-P"}, WorkDir: "/", User: "65535:65535", Mounts: []container.Mount{program},
		Resources:    container.Resources{Memory: pauseMemory, MemoryLimit: pauseMemory},
		ReadOnlyRoot: true, CapDrop: []string{"ALL"}, NoNewPrivileges: true,
	}
	earlier, _ := r.pauses(s.Pod)
	for _, m := range earlier {
		st := m.snapshot()
		if st.State != container.Running || !r.cgroups.has(m.id, st.PID) { // its exit may not have been noticed yet
			st.Attempt++
		}
		pause.Attempt = max(pause.Attempt, st.Attempt)
	}
	started, err := r.StartContainer(ctx, pause) // concurrent callers choose the same attempt
	if err != nil {
		return fmt.Errorf("the pod's PID namespace: %w", err)
	}
	s.Namespaces.PID = "/proc/" + strconv.Itoa(started.PID) + "/ns/pid"
	return r.removeAll(ctx, slices.DeleteFunc(earlier, func(m *monitor) bool { return m.id == started.ID }))
}

// pauses returns the pause containers of a pod, and whether it has other containers.
func (r *Runtime) pauses(p container.Pod) (out []*monitor, others bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, m := range r.monitors {
		switch st := m.snapshot(); {
		case st.Pod != p:
		case st.Name == pauseName:
			out = append(out, m)
		default:
			others = true
		}
	}
	return out, others
}

// endPause removes the pause container of a pod that has no other containers.
func (r *Runtime) endPause(ctx context.Context, p container.Pod) error {
	pauses, others := r.pauses(p)
	if others {
		return nil
	}
	return r.removeAll(ctx, pauses)
}

// endLonePauses removes the pause containers that a crash has left without other containers.
func (r *Runtime) endLonePauses(ctx context.Context) {
	for _, s := range r.statuses() {
		if s.Name != pauseName {
			continue
		}
		if err := r.endPause(ctx, s.Pod); err != nil {
			r.log.Warn("cannot remove a pause container", "container", s.ID, "error", err)
		}
	}
}

func (r *Runtime) removeAll(ctx context.Context, list []*monitor) error {
	var errs []error
	for _, m := range list {
		errs = append(errs, r.remove(ctx, m))
	}
	return errors.Join(errs...)
}
