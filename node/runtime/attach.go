package runtime

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	containerd "github.com/containerd/containerd/v2/client"
	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/node/runtime/container"
)

// A client that is attached to a container reads the spool of its log (see logs.go). It therefore gets the exact bytes,
// and the container depends on neither the client nor the agent.
const (
	// inputFIFO is beside the spool, and the shim copies it to the container.
	inputFIFO = "stdin"
	// needsClientFile exists there while the container has a terminal, or only a part of its input.
	needsClientFile = "needs-client"

	maxUnread  = 1 << 30 // bytes that a spool keeps for a slow client
	attachPoll = 10 * time.Millisecond
	hangUpTime = 5 * time.Second // between SIGHUP and SIGKILL
)

// attachment has the spools of a container, which stay readable after the container has ended.
type attachment struct {
	dir      string
	spools   [2]*os.File     // stdout, stderr
	sent     [2]atomic.Int64 // how much of each the client has received
	detached atomic.Bool
	damaged  atomic.Bool // the shim could not write all output
}

// attach opens the streams of a container that has not started yet, and adds its input and terminal to streams.
func (s *logStore) attach(streams *spoolIO, c *container.Command) (err error) {
	a := &attachment{dir: filepath.Dir(streams.stdout)}
	s.attachments.Store(a.dir, a)
	for i, path := range []string{streams.stdout, streams.stderr} {
		if a.spools[i], err = os.Open(path); err != nil {
			return err
		}
	}
	if c.Terminal {
		streams.terminal, streams.stderr = true, ""
		if err := a.requireClient(); err != nil {
			return err
		}
	}
	if c.Stdin == nil {
		return nil
	}
	streams.stdin = filepath.Join(a.dir, inputFIFO)
	return unix.Mkfifo(streams.stdin, 0o600)
}

// attachment returns the attachment of an attempt, or nil.
func (s *logStore) attachment(dir string) *attachment {
	stored, _ := s.attachments.Load(dir)
	a, _ := stored.(*attachment)
	return a
}

func (s *logStore) detach(dir string) {
	a := s.attachment(dir)
	if a == nil {
		return
	}
	s.attachments.Delete(dir)
	a.detached.Store(true)
	for _, f := range a.spools {
		f.Close()
	}
}

// freeable returns how much of the logged part of a spool the client no longer needs. a may be nil.
func (a *attachment) freeable(stream int, logged int64) int64 {
	if a == nil || a.detached.Load() {
		return logged
	}
	return max(min(logged, a.sent[stream].Load()), logged-maxUnread)
}

func (a *attachment) requireClient() error {
	return os.WriteFile(filepath.Join(a.dir, needsClientFile), nil, 0o600)
}

// Attach connects a client to a container that was started with c as its Spec.Attached, and must follow each such start.
// It returns the exit code when all output has been written. If it fails or ctx ends, the container continues, unless it
// has a terminal or has received only a part of its input.
func (r *Runtime) Attach(ctx context.Context, id string, c container.Command) (int, error) {
	m := r.monitor(id)
	if m == nil {
		return -1, &container.NotFoundError{What: "container " + id}
	}
	a := r.logs.attachment(r.logDir(m))
	if a == nil {
		return -1, &container.NotFoundError{What: "the output of container " + id}
	}
	defer r.logs.detach(a.dir)
	ctx, cancel := context.WithCancel(r.ns(ctx))
	defer cancel()
	go forwardControls(ctx, m, c)
	if c.Stdin != nil {
		go func() {
			if err := a.copyInput(ctx, m, c); err != nil {
				r.log.Debug("the input of a container is incomplete", "container", id, "error", err)
			}
		}()
	}
	if err := a.copyOutput(ctx, m.ended, [2]io.Writer{c.Stdout, c.Stderr}); err != nil {
		cancel()
		r.hangUp(context.WithoutCancel(ctx), m)
		return -1, err
	}
	return m.snapshot().ExitCode, nil
}

func (r *Runtime) logDir(m *monitor) string {
	s := m.snapshot()
	return r.logs.attemptDir(s.Pod, s.Name, s.Attempt)
}

// hangUp stops a container that cannot continue without its client. Its input stays open, so that it does not take a
// part of it for the whole.
func (r *Runtime) hangUp(ctx context.Context, m *monitor) {
	if _, err := os.Stat(filepath.Join(r.logDir(m), needsClientFile)); err != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, hangUpTime+execCleanup)
	defer cancel()
	if err := r.Stop(ctx, m.id, "SIGHUP", hangUpTime); err != nil {
		r.log.Warn("cannot stop a container whose client has disconnected", "container", m.id, "error", err)
	}
}

func (m *monitor) currentTask() containerd.Task {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.task
}

// forwardControls passes on terminal sizes and signals. The calls fail if the container has ended.
func forwardControls(ctx context.Context, m *monitor, c container.Command) {
	for {
		select {
		case size := <-c.Sizes:
			_ = m.currentTask().Resize(ctx, uint32(size.Width), uint32(size.Height))
		case name := <-c.Signals:
			if signal, err := parseSignal(name); err == nil {
				_ = m.currentTask().Kill(ctx, signal)
			}
		case <-ctx.Done():
			return
		}
	}
}

// copyInput passes on the client's input, and closes that of the container only at its regular end.
func (a *attachment) copyInput(ctx context.Context, m *monitor, c container.Command) error {
	fifo, err := a.openInput(ctx)
	if err != nil {
		return err
	}
	defer fifo.Close()
	defer context.AfterFunc(ctx, func() { fifo.Close() })() // the container may never read
	requireClient := sync.OnceValue(a.requireClient)
	for buf := make([]byte, readChunk); err == nil; {
		var n int
		if n, err = c.Stdin.Read(buf); n == 0 {
			continue
		}
		if err := requireClient(); err != nil {
			return err
		}
		if _, err := fifo.Write(buf[:n]); err != nil {
			return err
		}
	}
	if !errors.Is(err, io.EOF) || ctx.Err() != nil {
		return err
	}
	if err := m.currentTask().CloseIO(ctx, containerd.WithStdinCloser); err != nil || c.Terminal {
		return err
	}
	return os.RemoveAll(filepath.Join(a.dir, needsClientFile))
}

// openInput waits until the shim reads the FIFO, which it opens in the background.
func (a *attachment) openInput(ctx context.Context) (*os.File, error) {
	for {
		fifo, err := os.OpenFile(filepath.Join(a.dir, inputFIFO), os.O_WRONLY|unix.O_NONBLOCK, 0)
		if !errors.Is(err, syscall.ENXIO) || ctx.Err() != nil {
			return fifo, err
		}
		time.Sleep(attachPoll)
	}
}

// copyOutput follows the spools until the container has ended and all of their content is written.
func (a *attachment) copyOutput(ctx context.Context, ended <-chan struct{}, to [2]io.Writer) error {
	buf := make([]byte, readChunk)
	for complete := false; ctx.Err() == nil; {
		copied := 0
		for stream, w := range to {
			n, err := a.copyChunk(stream, w, buf)
			if err != nil {
				return err
			}
			copied += n
		}
		if copied > 0 {
			continue
		}
		if complete {
			return nil
		}
		select {
		case <-ended:
			complete = true
		case <-time.After(attachPoll):
		}
	}
	return context.Cause(ctx)
}

func (a *attachment) copyChunk(stream int, to io.Writer, buf []byte) (int, error) {
	offset := a.sent[stream].Load()
	n, err := a.spools[stream].ReadAt(buf, offset)
	if err != nil && !errors.Is(err, io.EOF) {
		return 0, err
	}
	info, err := a.spools[stream].Stat() // after the read, so that no freed block passes as output
	switch {
	case err != nil:
		return 0, err
	case a.damaged.Load():
		return 0, errors.New("the output is incomplete, because the node's disk was full or did not respond")
	case info.Size()-offset > maxUnread:
		return 0, fmt.Errorf("the output is incomplete, because the command was more than %d GiB ahead of the client", maxUnread>>30)
	case n == 0:
		return 0, nil
	}
	a.sent[stream].Add(int64(n))
	return to.Write(buf[:n])
}
