package agent

import (
	"context"
	"fmt"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// awaitRestart waits before the next attempt of a container that has ended. Meanwhile, a client can run a command in its
// place, to repair the files that keep it from starting. It returns false if ctx ends first.
func (r *runner) awaitRestart(ctx context.Context, pause time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(pause):
		return true
	case r.command = <-r.commands:
	}
	r.repairing = true
	defer func() { r.repairing = false }()
	r.w.setTrouble("repair", object.ReasonCrashLoop, fmt.Sprintf("container %s runs a command of berth run instead of its program", r.c.Name))
	defer r.w.clearTrouble("repair")
	o, ok := r.runReceivedCommand(ctx)
	if ok {
		r.recordExit(ctx, o)
		r.restart.Reset()
	}
	return ok
}

// errNotRunning returns the error for a command that needs a running container.
func errNotRunning(pod object.Ref, container string) error {
	return &object.Error{Code: object.CodeUnavailable, Ref: pod, Message: "container " + container + " is not running",
		Hint: fmt.Sprintf("See: berth describe -n %s pod/%s\nIf it keeps crashing, reach its volumes with: berth run -it -n %[1]s -c %[3]s pod/%[2]s -- sh", pod.Namespace, pod.Name, container)}
}
