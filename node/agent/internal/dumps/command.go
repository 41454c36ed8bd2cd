package dumps

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"iter"
	"strings"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/runtime/container"
)

// Runtime is the part of the agent's runtime that this package uses.
type Runtime interface {
	StartContainer(ctx context.Context, s container.Spec) (container.Started, error)
	Stop(ctx context.Context, id, signal string, grace time.Duration) error
	Exec(ctx context.Context, id string, argv []string, timeout time.Duration) (container.ExecResult, error)
	Run(ctx context.Context, id string, c container.Command) (int, error)
	List(ctx context.Context) ([]container.Status, error)
	Logs(ctx context.Context, q container.LogQuery) iter.Seq2[container.LogLine, error]
}

// Commands runs the commands of one backup block.
type Commands struct {
	Runtime  Runtime
	Declared *object.VolumeBackupSpec
	// Mask removes the pod's secrets from the output that errors quote.
	Mask func(string) string
}

const defaultTimeout = object.Duration(6 * time.Hour)

// Dump runs the dump command in a container. Its output is complete only if the error is nil.
func (c Commands) Dump(ctx context.Context, id string, out io.Writer) error {
	ctx, cancel := c.withTimeout(ctx)
	defer cancel()
	return c.run(ctx, "dump", id, container.Command{Args: c.Declared.Dump, Stdout: out, WholeOutput: true})
}

func (c Commands) withTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	limit := cmp.Or(c.Declared.Timeout, defaultTimeout)
	return context.WithTimeoutCause(ctx, limit.D(), fmt.Errorf("it took longer than %s; raise timeout in the volume's backup block", limit))
}

// run returns nil if a command has succeeded and its container still runs. The end of a container can cut the output.
func (c Commands) run(ctx context.Context, role, id string, command container.Command) error {
	var messages tail
	command.Stderr = &messages
	code, err := c.Runtime.Run(ctx, id, command)
	switch {
	case ctx.Err() != nil:
		err = context.Cause(ctx)
	case err != nil:
	case code != 0:
		err = fmt.Errorf("exit code %d%s", code, c.quote(messages.String()))
	default:
		err = c.checkRunning(ctx, id)
	}
	if err != nil {
		return fmt.Errorf("the %s command %s failed: %w", role, command.Args[0], err)
	}
	return nil
}

func (c Commands) status(ctx context.Context, id string) (container.Status, error) {
	all, err := c.Runtime.List(ctx)
	for _, s := range all {
		if s.ID == id {
			return s, nil
		}
	}
	return container.Status{}, cmp.Or[error](err, &container.EndedError{ID: id})
}

func (c Commands) checkRunning(ctx context.Context, id string) error {
	s, err := c.status(ctx, id)
	if err == nil && s.State != container.Running {
		return c.exitError(ctx, s)
	}
	return err
}

// exitError describes the end of a container, with the last lines of its log.
func (c Commands) exitError(ctx context.Context, s container.Status) error {
	if s.OOM || s.NodeOOM {
		return fmt.Errorf("container %s ran out of memory", s.Name)
	}
	var lines []string
	for line, err := range c.Runtime.Logs(ctx, container.LogQuery{Pod: s.Pod, Container: s.Name, Tail: 5}) {
		if err != nil {
			break
		}
		lines = append(lines, line.Text)
	}
	return fmt.Errorf("container %s ended with exit code %d%s", s.Name, s.ExitCode, c.quote(strings.Join(lines, "\n")))
}

// quote returns the end of a program's output as a suffix for an error.
func (c Commands) quote(output string) string {
	const longest = 400
	text := strings.Join(strings.Fields(c.Mask(output)), " ")
	if text == "" {
		return ""
	}
	if len(text) > longest {
		text = "…" + text[len(text)-longest:]
	}
	return ": " + strings.ToValidUTF8(text, "")
}

// tail keeps the last lines that are written to it.
type tail struct {
	mu   sync.Mutex
	text []byte
	cut  bool
}

func (t *tail) Write(p []byte) (int, error) {
	const kept = 16 << 10
	t.mu.Lock()
	defer t.mu.Unlock()
	t.text = append(t.text, p...)
	if len(t.text) > kept {
		t.text = t.text[len(t.text)-kept:]
		t.cut = true
	}
	return len(p), nil
}

// String leaves out a line that was cut, because a part of a secret would not be masked.
func (t *tail) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	text := t.text
	if t.cut {
		_, text, _ = bytes.Cut(text, []byte("\n"))
	}
	return string(text)
}
