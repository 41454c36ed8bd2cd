package agent

import (
	"context"
	"errors"
	"path/filepath"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/runtime/container"
)

// loggingRuntime is a Runtime whose logs are files in the layout of package logfile. Only those outlive their pods.
type loggingRuntime interface {
	LogDirectory() string
}

func logDirectory(c Config) string {
	if r, ok := c.Runtime.(loggingRuntime); ok {
		return r.LogDirectory()
	}
	return filepath.Join(c.Dir, "logs") // it stays empty
}

// describeLogs makes the pod's logs outlive it. That excludes the output of berth run, which may contain secrets.
func (w *worker) describeLogs() {
	_, hasFiles := w.a.cfg.Runtime.(loggingRuntime)
	if !hasFiles || object.IsOneOff(w.pod) {
		return
	}
	if err := w.a.replaced.Describe(w.asReplaced()); err != nil {
		w.log.Warn("cannot record the owner of the logs, so they may be deleted with the pod", "error", err)
	}
}

func (w *worker) asReplaced() *object.ReplacedPod {
	w.mu.Lock()
	defer w.mu.Unlock()
	p := &object.ReplacedPod{
		Namespace: w.pod.Namespace, Name: w.pod.Name, Created: w.pod.Created,
		Owner: w.pod.Owner, Stack: w.pod.Stack, Labels: w.labels, ExitCodes: map[string]int{},
	}
	var helpers []string
	for _, r := range w.runners {
		if r.init || r.c.Sidecar {
			helpers = append(helpers, r.c.Name)
		} else {
			p.Containers = append(p.Containers, r.c.Name)
		}
		if r.status.State != "running" && !r.status.Finished.IsZero() {
			p.ExitCodes[r.c.Name] = r.status.ExitCode
		}
	}
	p.Containers = append(p.Containers, helpers...)
	return p
}

// keepLogs removes the containers of a pod, which completes their logs, and takes the logs away from the runtime.
// A log that cannot be kept does not hold up the removal of its pod.
func (a *Agent) keepLogs(ctx context.Context, p container.Pod) error {
	if err := a.removeContainers(ctx, p); err != nil {
		return err
	}
	if err := a.replaced.Keep(p); err != nil {
		a.log.Warn("cannot keep the logs of a removed pod", "pod", p.String(), "error", err)
	}
	return nil
}

// keepLeftoverLogs keeps the logs of pods that were deleted while the agent was down, and had no containers by then.
func (a *Agent) keepLeftoverLogs(busy []string) error {
	var errs []error
	for _, p := range a.replaced.Described() {
		if !slices.Contains(busy, podID(p)) {
			errs = append(errs, a.replaced.Keep(p))
		}
	}
	return errors.Join(errs...)
}

// trimReplacedLogs frees space well before the node would evict a pod for it.
func (a *Agent) trimReplacedLogs() {
	err := a.replaced.Trim(func() bool {
		disk, err := diskAt(logDirectory(a.cfg))
		return err == nil && disk.lacks(2*a.cfg.MinDisk) != ""
	})
	if err != nil {
		a.log.Warn("cannot delete the logs of a replaced pod", "error", err)
	}
}
