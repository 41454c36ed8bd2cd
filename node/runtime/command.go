package runtime

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	containerd "github.com/containerd/containerd/v2/client"
	"github.com/containerd/containerd/v2/pkg/cio"
	"github.com/containerd/errdefs"
	specs "github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/node/runtime/container"
)

const (
	execStart   = 30 * time.Second // a busy node needs several seconds
	execCleanup = 10 * time.Second
	// endedTime is how long Run waits for the exit of the container after its command was killed.
	endedTime = time.Second
)

// Exit codes for commands that could not be started, as in a shell.
const (
	exitNotExecutable = 126
	exitNotFound      = 127
)

// stopOptions configures how a command is ended.
type stopOptions struct {
	hangUp time.Duration // time between SIGHUP and kill when the caller has gone; 0: killed at once
	// rest is how long to wait for further output after the command has ended: its children may
	// keep the output open forever.
	rest time.Duration
}

// Run runs a command in a running container, with the container's user and environment. It returns
// the exit code when the command has ended and all output is written. When ctx ends, it kills the
// command with everything in its session. If the program does not exist or is not executable, the
// exit code is 127 or 126 and Stderr has the reason.
func (r *Runtime) Run(ctx context.Context, id string, c container.Command) (int, error) {
	how := stopOptions{hangUp: 5 * time.Second, rest: 2 * time.Second}
	if c.WholeOutput {
		how.rest = math.MaxInt64
	}
	return r.run(ctx, id, c, how)
}

func (r *Runtime) run(ctx context.Context, id string, c container.Command, how stopOptions) (int, error) {
	m, err := r.running(id)
	if err != nil {
		return -1, err
	}
	if len(c.Args) == 0 {
		return -1, errors.New("no command given")
	}
	if err := r.ensureRuntimeOf(id); err != nil {
		return -1, err
	}
	ctx = r.ns(ctx)
	// The command must not outlive this call, even if ctx has ended: it is created completely and
	// then killed.
	waiting, stopWaiting := context.WithCancel(context.WithoutCancel(ctx))
	defer stopWaiting()
	making, made := context.WithTimeout(waiting, execStart)
	defer made()
	spec, task, err := r.process(making, m)
	if err != nil {
		return -1, err
	}
	describeCommand(spec.Process, c)
	streams := newCommandStreams(c)
	execID := "exec-" + strconv.FormatInt(time.Now().UnixNano(), 36) + "-" + strconv.FormatUint(execNumber.Add(1), 36)
	p, err := task.Exec(making, execID, spec.Process, cio.NewCreator(append(streams.options(), cio.WithFIFODir(r.cfg.execDir()))...))
	if err != nil {
		return -1, r.execError(m, c.Args, err)
	}
	defer func() {
		p.IO().Close() // Delete would wait until they are closed
		cleanup, cancel := context.WithTimeout(waiting, execCleanup)
		defer cancel()
		if _, err := p.Delete(cleanup, containerd.WithProcessKill); err != nil && !errdefs.IsNotFound(err) {
			r.log.Debug("cannot clean up after a command", "container", id, "error", err)
		}
	}()
	exits, err := p.Wait(waiting)
	if err != nil {
		return -1, r.execError(m, c.Args, err)
	}
	if err := p.Start(making); err != nil {
		p.IO().Cancel()
		if errdefs.IsUnavailable(err) || errdefs.IsDeadlineExceeded(err) || m.snapshot().State != container.Running {
			return -1, r.execError(m, c.Args, err)
		}
		if err := r.ensureRuntimeOf(id); err != nil { // it was removed during the call
			return -1, err
		}
		return notStarted(c, err), nil
	}
	running := &command{r: r, m: m, p: p, how: how}
	if streams.stdin != nil {
		go func() {
			select {
			case <-streams.stdin.ended:
				_ = p.CloseIO(waiting, containerd.WithStdinCloser) // fails if the command has ended
			case <-waiting.Done():
			}
		}()
	}
	status, err := running.wait(ctx, waiting, exits, c)
	if err != nil {
		return -1, err
	}
	if err := status.Error(); err != nil {
		return -1, r.execError(m, c.Args, err)
	}
	streams.drain(ctx, p.IO(), how.rest)
	code := int(status.ExitCode())
	if code == 128+int(syscall.SIGKILL) && running.containerEnded() {
		return code, &container.EndedError{ID: id}
	}
	return code, nil
}

// execDir returns the directory with the pipes of running commands.
func (c Config) execDir() string { return filepath.Join(c.State, "exec") }

// endCommands kills commands that were started by an earlier process of this node.
func (r *Runtime) endCommands(ctx context.Context) {
	ctx = r.ns(ctx)
	pipes, _ := filepath.Glob(filepath.Join(r.cfg.execDir(), "*", "exec-*-stdout")) // the pattern is valid
	for _, pipe := range pipes {
		id := strings.TrimSuffix(filepath.Base(pipe), "-stdout")
		for _, m := range r.monitors {
			if m.task == nil || m.status.State != container.Running {
				continue
			}
			p, err := m.task.LoadProcess(ctx, id, nil)
			if err != nil {
				continue // it belongs to another container
			}
			if err := killLoaded(ctx, p); err != nil && !errdefs.IsNotFound(err) {
				r.log.Warn("ending a command that an earlier agent has started", "container", m.id, "error", err)
			}
		}
		if err := os.RemoveAll(filepath.Dir(pipe)); err != nil {
			r.log.Warn("cannot remove the pipes of a command", "error", err)
		}
	}
}

// killLoaded kills a process that was found in containerd and deletes it there.
func killLoaded(ctx context.Context, p containerd.Process) error {
	ctx, cancel := context.WithTimeout(ctx, execCleanup)
	defer cancel()
	exits, err := p.Wait(ctx)
	if err != nil {
		return err
	}
	if err := p.Kill(ctx, syscall.SIGKILL); err == nil {
		<-exits // closed if ctx ends
	}
	_, err = p.Delete(ctx)
	return err
}

// describeCommand changes the process description of a container into that of a command.
func describeCommand(p *specs.Process, c container.Command) {
	p.Args, p.Terminal, p.ConsoleSize = c.Args, c.Terminal, nil
	if !c.Terminal {
		return
	}
	if c.Size != (container.Size{}) {
		p.ConsoleSize = &specs.Box{Width: uint(c.Size.Width), Height: uint(c.Size.Height)}
	}
	if !slices.ContainsFunc(p.Env, func(v string) bool { return strings.HasPrefix(v, "TERM=") }) {
		p.Env = append(slices.Clip(p.Env), "TERM=xterm") // every image with a terminal database has this entry
	}
}

// notStarted writes the reason why a program could not be started and returns its exit code.
func notStarted(c container.Command, err error) int {
	text := startHint(err).Error()
	out := c.Stderr
	if c.Terminal {
		out = c.Stdout
	}
	if out != nil {
		_, _ = io.WriteString(out, text+"\n") // the exit code is returned in any case
	}
	for _, s := range []string{"permission denied", "exec format error", "is a directory"} {
		if strings.Contains(text, s) {
			return exitNotExecutable
		}
	}
	return exitNotFound
}

// command is a running command.
type command struct {
	r   *Runtime
	m   *monitor
	p   containerd.Process
	how stopOptions
}

// wait forwards terminal sizes and signals until the command has ended; it kills the command when
// ctx ends.
func (x *command) wait(ctx, waiting context.Context, exits <-chan containerd.ExitStatus, c container.Command) (containerd.ExitStatus, error) {
	sizes, signals := c.Sizes, c.Signals
	for {
		select {
		case status := <-exits:
			return status, nil
		case size, ok := <-sizes:
			if !ok {
				sizes = nil
			} else if c.Terminal {
				_ = x.p.Resize(waiting, uint32(size.Width), uint32(size.Height)) // fails if the command has ended
			}
		case name, ok := <-signals:
			if !ok {
				signals = nil
				continue
			}
			sig, err := parseSignal(name)
			if err != nil {
				x.r.log.Debug("cannot send a signal to a command", "container", x.m.id, "error", err)
				continue
			}
			x.signal(waiting, sig)
		case <-ctx.Done():
			x.end(waiting, exits)
			return containerd.ExitStatus{}, context.Cause(ctx)
		}
	}
}

// end kills the command and returns when it has ended.
func (x *command) end(waiting context.Context, exits <-chan containerd.ExitStatus) {
	cleanup, cancel := context.WithTimeout(waiting, execCleanup+x.how.hangUp)
	defer cancel()
	if x.how.hangUp > 0 {
		x.signal(cleanup, syscall.SIGHUP)
		select {
		case <-exits:
			return
		case <-time.After(x.how.hangUp):
		}
	}
	x.signal(cleanup, syscall.SIGKILL)
	select {
	case <-exits:
	case <-cleanup.Done():
	}
}

// signal sends a signal to the command and its children, as a terminal does: a shell handles its
// own signals only after its child has ended.
func (x *command) signal(ctx context.Context, sig syscall.Signal) {
	pid := int(x.p.Pid())
	if group, err := unix.Getpgid(pid); err == nil && pid > 0 && group == pid && x.r.cgroups.has(x.m.id, pid) {
		if unix.Kill(-pid, sig) == nil {
			return
		}
	}
	_ = x.p.Kill(ctx, sig) // fails if the command has ended
}

// containerEnded reports whether the container has ended or is about to.
func (x *command) containerEnded() bool {
	select {
	case <-x.m.ended:
		return true
	case <-time.After(endedTime):
		return x.m.snapshot().State != container.Running
	}
}

// has reports whether a process belongs to a container; its id may have been reused by another
// process.
func (c cgroups) has(id string, pid int) bool {
	b, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/cgroup")
	if err != nil {
		return false
	}
	text := string(b)
	return strings.Contains(text, c.path(id)+"\n") || strings.Contains(text, c.path(id)+"/") // a container may have groups of its own
}

// commandStreams tracks whether a command's input has ended and whether output is still being
// written.
type commandStreams struct {
	stdin          *inputEnd   // nil without input
	stdout, stderr *outputFlow // stderr is nil with a terminal
}

func newCommandStreams(c container.Command) *commandStreams {
	flow := func(w io.Writer) *outputFlow {
		if w == nil {
			w = io.Discard // shims need all outputs of a command
		}
		return &outputFlow{w: w}
	}
	s := &commandStreams{stdout: flow(c.Stdout)}
	if c.Stdin != nil {
		s.stdin = &inputEnd{Reader: c.Stdin, ended: make(chan struct{})}
	}
	if !c.Terminal {
		s.stderr = flow(c.Stderr)
	}
	return s
}

func (s *commandStreams) options() []cio.Opt {
	var in io.Reader
	if s.stdin != nil {
		in = s.stdin
	}
	if s.stderr == nil {
		return []cio.Opt{cio.WithStreams(in, s.stdout, nil), cio.WithTerminal}
	}
	return []cio.Opt{cio.WithStreams(in, s.stdout, s.stderr)}
}

// drain returns when all output has been written, when none was written for the time rest, or when
// ctx ends.
func (s *commandStreams) drain(ctx context.Context, streams cio.IO, rest time.Duration) {
	complete := make(chan struct{})
	go func() {
		streams.Wait()
		close(complete)
	}()
	look := time.NewTicker(rest / 10)
	defer look.Stop()
	for began := time.Now(); ; {
		select {
		case <-complete:
			return
		case <-ctx.Done():
			return
		case <-look.C:
			if time.Since(began) >= rest && s.stdout.silent(rest) && s.stderr.silent(rest) {
				return
			}
		}
	}
}

// inputEnd is a reader that notes when it has reached its end. An error does not count as the end:
// a program must not take half of its input for all of it.
type inputEnd struct {
	io.Reader
	ended chan struct{}
	over  bool
}

// Read implements io.Reader.
func (e *inputEnd) Read(b []byte) (int, error) {
	n, err := e.Reader.Read(b)
	if err == io.EOF && !e.over {
		e.over = true
		close(e.ended)
	}
	return n, err
}

// outputFlow is a writer that tracks whether data is being written and when that was last the case.
type outputFlow struct {
	w    io.Writer
	busy atomic.Bool
	last atomic.Int64
}

// Write implements io.Writer.
func (f *outputFlow) Write(b []byte) (int, error) {
	f.busy.Store(true)
	defer func() {
		f.last.Store(time.Now().UnixNano())
		f.busy.Store(false)
	}()
	return f.w.Write(b)
}

// silent reports whether nothing has been written for the time rest.
func (f *outputFlow) silent(rest time.Duration) bool {
	return f == nil || !f.busy.Load() && time.Since(time.Unix(0, f.last.Load())) >= rest
}

// execError returns the error for a command that could not be run.
func (r *Runtime) execError(m *monitor, argv []string, err error) error {
	if m.snapshot().State != container.Running || errdefs.IsNotFound(err) {
		return &container.NotFoundError{What: "running container " + m.id}
	}
	return fmt.Errorf("cannot run %q in container %s: %w", argv[0], m.id, r.unavailable(err))
}
