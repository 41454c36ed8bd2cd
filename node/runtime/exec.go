package runtime

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/berthdev/berth/node/runtime/container"
)

const (
	execOutput = 64 << 10
	execRest   = 500 * time.Millisecond
)

var execNumber atomic.Uint64

// Exec runs a command in a running container, with the container's user and environment, and
// returns when it has ended. After timeout it kills the command and returns
// context.DeadlineExceeded, or an *container.UnavailableError if containerd is what hangs. If the
// program does not exist or is not executable, the exit code is 127 or 126, as in a shell.
func (r *Runtime) Exec(ctx context.Context, id string, argv []string, timeout time.Duration) (container.ExecResult, error) {
	var stdout, stderr headBuffer
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	code, err := r.run(limited, id, container.Command{Args: argv, Stdout: &stdout, Stderr: &stderr}, stopOptions{rest: execRest})
	if errors.Is(err, context.DeadlineExceeded) {
		if away := r.containerdHealth(); away != nil {
			return container.ExecResult{ExitCode: code}, away
		}
	}
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		err = fmt.Errorf("command %q did not end within %s: %w", argv[0], timeout, context.DeadlineExceeded)
	}
	var ended *container.EndedError
	if errors.As(err, &ended) {
		err = &container.NotFoundError{What: "running container " + id}
	}
	return container.ExecResult{ExitCode: code, Stdout: stdout.bytes(), Stderr: stderr.bytes()}, err
}

// headBuffer keeps the first bytes written to it.
type headBuffer struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (h *headBuffer) Write(b []byte) (int, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.buf.Write(b[:min(len(b), execOutput-h.buf.Len())])
	return len(b), nil
}

func (h *headBuffer) bytes() []byte {
	h.mu.Lock()
	defer h.mu.Unlock()
	return bytes.Clone(h.buf.Bytes())
}
