package runtime

import (
	"context"
	"io"
	"path/filepath"

	"github.com/berthdev/berth/node/internal/lease"
	"github.com/berthdev/berth/node/runtime/container"
)

func (c Config) leaseHost() *lease.Machine {
	return &lease.Machine{Dir: filepath.Join(c.State, "leases"), Group: c.cgroupParent() + "-lease"}
}

// LeaseHost returns what enforces the leases of this runtime's pods without the agent. It starts the running program
// with the arguments "lease-guard FILE", for which that must call GuardLeases.
func (r *Runtime) LeaseHost() lease.Host { return r.cfg.leaseHost() }

// LeasedContainer returns how to stop an attempt of a container without containerd. The attempt need not exist yet.
func (r *Runtime) LeasedContainer(pod container.Pod, name string, attempt int) lease.Container {
	id := r.containerID(container.Spec{Pod: pod, Name: name, Attempt: attempt})
	c := lease.Container{Name: name, Group: r.cgroups.path(id)}
	if m := r.monitor(id); m != nil {
		signal, _ := stopSignal("", m.signal) // SIGTERM replaces an invalid one
		c.PID, c.Signal = m.snapshot().PID, int(signal)
	}
	return c
}

// GuardLeases is the main function of the process that stops pods whose lease has ended.
func GuardLeases(ctx context.Context, file string, stdout io.Writer) error {
	return lease.Guard(ctx, file, stdout)
}
