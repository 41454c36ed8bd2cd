package dumps

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/runtime/container"
)

const (
	pollPeriod   = 500 * time.Millisecond
	probeTimeout = 30 * time.Second
	startTimeout = 10 * time.Minute
	// settleTime is how long a copy has to stay ready. A server may open its port just before it accepts requests.
	settleTime = 2 * time.Second
	// portlessWait is how long a copy that declares no port gets to open one.
	portlessWait = 30 * time.Second
	// inputDelay keeps a small dump from vanishing into the pipe of a command that ends without reading it.
	inputDelay = 2 * time.Second
)

// Pod is the copy of a pod, whose namespaces and directories exist. The caller removes them and the containers.
type Pod struct {
	Template *object.PodTemplate
	Specs    map[string]container.Spec // by the name of the container
	Probes   map[string][][]string     // the commands of startup and readiness probes, by the same names
	Loader   string                    // the container in which the load command runs
	// Listeners returns the TCP addresses on which the pod listens.
	Listeners func() ([]netip.AddrPort, error)
}

// load is one run of a Pod.
type load struct {
	Commands
	pod     Pod
	ids     map[string]string // by the name of the container
	running []string          // names, in the order of their starts
}

// Load starts a pod, runs the load command with a dump as its input, and stops the pod.
func (c Commands) Load(ctx context.Context, p Pod, dump io.Reader) error {
	ctx, cancel := c.withTimeout(ctx)
	defer cancel()
	l := &load{Commands: c, pod: p, ids: map[string]string{}}
	if err := l.start(ctx); err != nil {
		return fmt.Errorf("the copy of the pod that loads the dump, with empty volumes and no network, did not start: %w", err)
	}
	input := delayedReader{Reader: dump, until: time.Now().Add(inputDelay)}
	if err := c.run(ctx, "load", l.ids[p.Loader], container.Command{Args: c.Declared.Load, Stdin: input}); err != nil {
		return err
	}
	if unread, _ := dump.Read(make([]byte, 1)); unread > 0 {
		return fmt.Errorf("the load command %s ended without reading the whole dump; it has to read from standard input", c.Declared.Load[0])
	}
	return l.stop(ctx)
}

type delayedReader struct {
	io.Reader
	until time.Time
}

func (r delayedReader) Read(p []byte) (int, error) {
	time.Sleep(time.Until(r.until))
	return r.Reader.Read(p)
}

func (l *load) start(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, startTimeout, fmt.Errorf("it was not ready within %s", object.Duration(startTimeout)))
	defer cancel()
	for _, init := range l.pod.Template.Init {
		if err := l.startAll(ctx, func(c object.Container) bool { return c.StartBefore == init.Name }); err != nil {
			return err
		}
		if err := l.runInit(ctx, init.Name); err != nil {
			return err
		}
	}
	for _, sidecars := range []bool{true, false} {
		if err := l.startAll(ctx, func(c object.Container) bool { return c.Sidecar == sidecars }); err != nil {
			return err
		}
	}
	return l.awaitReady(ctx)
}

// startAll starts the selected containers that do not run yet.
func (l *load) startAll(ctx context.Context, selected func(object.Container) bool) error {
	for _, c := range l.pod.Template.Containers {
		if !selected(c) || slices.Contains(l.running, c.Name) {
			continue
		}
		if err := l.startContainer(ctx, c.Name); err != nil {
			return err
		}
		l.running = append(l.running, c.Name)
	}
	return nil
}

func (l *load) startContainer(ctx context.Context, name string) error {
	spec := l.pod.Specs[name]
	spec.Resources.CPU, spec.Resources.Memory = 0, 0 // nothing is reserved for the copy, so other pods go first
	started, err := l.Runtime.StartContainer(ctx, spec)
	if err != nil {
		return fmt.Errorf("container %s%s", name, l.quote(err.Error()))
	}
	l.ids[name] = started.ID
	return nil
}

func (l *load) runInit(ctx context.Context, name string) error {
	if err := l.startContainer(ctx, name); err != nil {
		return err
	}
	for {
		s, err := l.status(ctx, l.ids[name])
		switch {
		case err != nil:
			return err
		case s.State == container.Exited && s.ExitCode == 0:
			return nil
		case s.State == container.Exited:
			return l.exitError(ctx, s)
		}
		if err := pause(ctx); err != nil {
			return fmt.Errorf("container %s has not ended: %w", name, err)
		}
	}
}

// awaitReady waits for the pod's probes and for its port. Probes alone are not enough: the images of PostgreSQL, MySQL
// and MongoDB initialize their data with a temporary server, which answers only on a Unix socket or on localhost.
func (l *load) awaitReady(ctx context.Context) error {
	probesFailed, failed := time.Now(), time.Now()
	for {
		for _, name := range l.running {
			if err := l.checkRunning(ctx, l.ids[name]); err != nil {
				return err
			}
		}
		lack := l.checkProbes(ctx)
		if lack != nil {
			probesFailed = time.Now()
		} else if ports := declaredPorts(l.pod.Template); len(ports) > 0 || time.Since(probesFailed) < portlessWait {
			lack = l.checkListening(ports)
		}
		if lack != nil {
			failed = time.Now()
		} else if time.Since(failed) >= settleTime {
			return nil
		}
		if err := pause(ctx); err != nil && lack != nil {
			return fmt.Errorf("%w: %w", lack, err)
		} else if err != nil {
			return err
		}
	}
}

func (l *load) checkProbes(ctx context.Context) error {
	for _, name := range l.running {
		for _, command := range l.pod.Probes[name] {
			result, err := l.Runtime.Exec(ctx, l.ids[name], command, probeTimeout)
			if err != nil || result.ExitCode != 0 {
				return fmt.Errorf("a probe of container %s fails%s", name, l.quote(string(result.Stdout)+"\n"+string(result.Stderr)))
			}
		}
	}
	return nil
}

// checkListening returns nil if the pod listens for other machines on one of some ports, or on any if there are none.
func (l *load) checkListening(ports []int) error {
	listeners, err := l.pod.Listeners()
	if err != nil {
		return err
	}
	for _, at := range listeners {
		public := at.Addr().IsUnspecified() || at.Addr() == Address
		if public && (len(ports) == 0 || slices.Contains(ports, int(at.Port()))) {
			return nil
		}
	}
	return errors.New("it listens on none of its ports")
}

func declaredPorts(t *object.PodTemplate) (ports []int) {
	for _, c := range t.Containers {
		for _, p := range c.Ports {
			if p.Protocol != "udp" {
				ports = append(ports, p.Port)
			}
		}
	}
	return ports
}

// stop gives each container its stop signal and its grace period, so that it writes what it has in memory.
func (l *load) stop(ctx context.Context) error {
	for _, name := range l.running {
		if err := l.checkRunning(ctx, l.ids[name]); err != nil {
			return fmt.Errorf("the dump may not have been loaded completely: %w", err)
		}
	}
	for _, name := range slices.Backward(l.running) {
		if err := l.Runtime.Stop(ctx, l.ids[name], l.pod.Specs[name].StopSignal, l.pod.Template.Grace.D()); err != nil {
			return fmt.Errorf("container %s cannot be stopped after the load: %w", name, err)
		}
	}
	return nil
}

func pause(ctx context.Context) error {
	select {
	case <-ctx.Done():
	case <-time.After(pollPeriod):
	}
	return context.Cause(ctx)
}
