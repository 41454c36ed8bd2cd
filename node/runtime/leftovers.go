package runtime

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/berthdev/berth/node/runtime/container"
)

// containerd can forget a container whose processes are still running. For example, release 1.7 drops every task whose
// processes it cannot list at its start. So only the kernel decides whether a container has ended: its control group must
// be empty before its exit is reported, before it is removed, and before its next attempt starts. Otherwise two processes
// would write to one volume.

// endLeftovers kills the processes that remain of a container, and removes its control groups. It returns nil only if no
// process is left.
func (r *Runtime) endLeftovers(id string) error {
	if left := r.cgroups.processes(id); len(left) > 0 {
		r.log.Warn("killing the remaining processes of a container", "container", id, "processes", left)
		if err := endProcesses(func() []int { return r.cgroups.processes(id) }); err != nil {
			return err
		}
	}
	if !r.cgroups.isEmpty(id) {
		return errors.New("its control group cannot be read, or is not empty")
	}
	return r.cgroups.remove(id)
}

// endPredecessors ends the processes of all attempts of a container before another one starts. It asks the kernel for them,
// so it also finds those that neither containerd nor a record knows. The pod must be locked.
func (r *Runtime) endPredecessors(s container.Spec) error {
	ids, err := r.cgroups.containers()
	if err != nil {
		return err
	}
	for _, id := range ids {
		if !r.isAttemptOf(s, id) {
			continue
		}
		if err := r.endLeftovers(id); err != nil {
			return fmt.Errorf("container %s cannot start until its earlier attempt %s has ended: %w", s.Name, id, err)
		}
	}
	return nil
}

// isAttemptOf reports whether an id, which has the form NAME-ATTEMPT-HASH, belongs to any attempt of a container.
func (r *Runtime) isAttemptOf(s container.Spec, id string) bool {
	parts := strings.Split(id, "-")
	if len(parts) < 3 {
		return false
	}
	var err error
	s.Attempt, err = strconv.Atoi(parts[len(parts)-2])
	return err == nil && r.containerID(s) == id
}

// endUnknown ends the processes of the containers that adopt has not found, because the agent would start them again.
func (r *Runtime) endUnknown() error {
	ids, err := r.cgroups.containers()
	for _, id := range ids {
		if r.monitor(id) != nil {
			continue
		}
		// A process that outlasts SIGKILL hangs in the kernel and never runs again, so the other pods need not wait for it.
		if err := r.endLeftovers(id); err != nil {
			r.log.Error("cannot end a container that containerd does not know", "container", id, "error", err)
		}
	}
	return err
}
