package workload

import (
	"cmp"
	"context"
	"fmt"
	"syscall"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
)

const (
	// exitBySignal plus the number of a signal is the exit code of a program that the signal has ended.
	exitBySignal = 128
	// afterwardsTime limits the requests that follow the end of a command.
	afterwardsTime = 5 * time.Second
)

// whyKilled returns what has happened to the pod of a command that ended by SIGKILL or SIGTERM, or "".
func whyKilled(s *cli.Session, cl *client.Client, pod object.Ref, code int) string {
	if signal := syscall.Signal(code - exitBySignal); signal != syscall.SIGKILL && signal != syscall.SIGTERM {
		return ""
	}
	return whyStopped(s, cl, pod)
}

// whyStopped returns why a pod no longer runs, or "" if it does or that is unknown.
func whyStopped(s *cli.Session, cl *client.Client, ref object.Ref) string {
	ctx, cancel := context.WithTimeout(s.Ctx, afterwardsTime)
	defer cancel()
	pod, err := client.Get[*object.Pod](ctx, cl, ref)
	switch {
	case object.IsCode(err, object.CodeNotFound):
		return fmt.Sprintf("pod %s was stopped and deleted", ref.Name)
	case err != nil:
		return ""
	case pod.Spec.Stop || pod.Status.Reason == object.ReasonEvicted || pod.Status.Reason == object.ReasonOOM:
		return fmt.Sprintf("pod %s was stopped: %s", ref.Name, cmp.Or(pod.Spec.StopWhy, pod.Status.Message))
	}
	return ""
}
