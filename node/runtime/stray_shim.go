package runtime

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"

	taskapi "github.com/containerd/containerd/api/runtime/task/v3"
	"github.com/containerd/ttrpc"

	"github.com/berthdev/berth/node/runtime/container"
)

// A shim ends only when containerd deletes its last task. If containerd is killed after it has started
// the shim and before it has recorded the task, it never learns of the shim. A later container of the
// pod may use the shim again, but nothing else would end it.

// shimSocketDir is where shims listen, whatever directories their containerd has.
const shimSocketDir = "/run/containerd/s"

// shimSocket returns the socket of a pod's shim. Shims derive it from the address of their containerd,
// its namespace and the group of their containers.
func (r *Runtime) shimSocket(p container.Pod) string {
	return filepath.Join(shimSocketDir, fmt.Sprintf("%x", sha256.Sum256([]byte(filepath.Join(r.cfg.address(), r.cfg.Namespace, podHash(p))))))
}

// endStrayShim kills the shim of a pod that has no containers left, if there still is one. The shims
// of a foreign containerd are left alone.
func (r *Runtime) endStrayShim(ctx context.Context, p container.Pod) error {
	if r.daemon == nil {
		return nil
	}
	unlock, err := r.lockPod(ctx, p)
	if err != nil {
		return err
	}
	defer unlock()
	if r.hasContainers(p) {
		return nil
	}
	socket := r.shimSocket(p)
	pid := shimProcess(r.ns(ctx), socket)
	if pid == 0 {
		return nil
	}
	if err := endProcesses(func() []int { return slices.DeleteFunc(shims(r.cfg), func(x int) bool { return x != pid }) }); err != nil {
		return fmt.Errorf("cannot end the shim of pod %s: %w", p, err)
	}
	_ = os.Remove(socket) // the shim may have removed it
	return nil
}

// hasContainers reports whether a pod has a container in any state.
func (r *Runtime) hasContainers(p container.Pod) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, m := range r.monitors {
		if m.snapshot().Pod == p {
			return true
		}
	}
	return false
}

// shimProcess returns the process of the shim that answers at a socket, or 0 if none does.
func shimProcess(ctx context.Context, socket string) int {
	conn, err := net.DialTimeout("unix", socket, shimAnswer)
	if err != nil {
		return 0
	}
	client := ttrpc.NewClient(conn)
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, shimAnswer)
	defer cancel()
	for _, service := range []string{"containerd.task.v2.Task", "containerd.task.v3.Task"} { // no bundle names the version
		var answer taskapi.ConnectResponse
		if client.Call(ctx, service, "Connect", &taskapi.ConnectRequest{}, &answer) == nil {
			return int(answer.ShimPid)
		}
	}
	return 0
}
