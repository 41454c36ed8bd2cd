package evaluator

import (
	"context"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// mostChildren limits the memory of all children together.
	mostChildren = 4
	// idleTime is how long a child without calls is kept.
	idleTime = time.Minute
	// mostKept is the memory above which a child is not kept, because it counts against the next call.
	mostKept = 128 << 20
)

// Pool has the child processes of a master. It is safe for concurrent use.
type Pool struct {
	limits  Limits
	command func() *exec.Cmd
	turns   chan struct{} // has an element for each call that has a child
	held    atomic.Int64  // bytes of the expansions of all open requests

	mu     sync.Mutex
	idle   []*child
	closed bool
}

// NewPool returns a pool that starts its children when they are needed. They run this program with the
// given arguments, for which it has to call Serve.
func NewPool(limits Limits, args ...string) *Pool {
	children := min(max(runtime.GOMAXPROCS(0), 2), mostChildren) // two, so that one slow request delays no other
	return &Pool{limits: limits, turns: make(chan struct{}, children), command: func() *exec.Cmd {
		cmd := &exec.Cmd{Path: "/proc/self/exe", Args: append([]string{"berth"}, args...), Env: []string{}} // the same version, also after an upgrade
		if runtime.GOOS != "linux" {
			cmd.Path, cmd.Err = os.Executable()
		}
		return cmd
	}}
}

// take waits for a turn and returns a child. The caller passes it to put.
func (p *Pool) take(ctx context.Context) (*child, error) {
	select {
	case p.turns <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	p.mu.Lock()
	var c *child
	if n := len(p.idle); n > 0 {
		c, p.idle = p.idle[n-1], p.idle[:n-1]
		c.idle.Stop()
	}
	p.mu.Unlock()
	if c != nil {
		return c, nil
	}
	c, err := startChild(p.command())
	if err != nil {
		<-p.turns
	}
	return c, err
}

// put ends a turn. c is nil if the child has ended.
func (p *Pool) put(c *child) {
	defer func() { <-p.turns }()
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case c == nil:
	case p.closed:
		_ = c.end() // it was killed
	default:
		p.idle = append(p.idle, c)
		c.idle = time.AfterFunc(idleTime, func() { p.retire(c) })
	}
}

// retire ends a child if it is still idle.
func (p *Pool) retire(c *child) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if i := slices.Index(p.idle, c); i >= 0 {
		p.idle = slices.Delete(p.idle, i, i+1)
		_ = c.end() // it was killed
	}
}

// Close ends the idle children, and the others when their calls end.
func (p *Pool) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.idle {
		c.idle.Stop()
		_ = c.end() // it was killed
	}
	p.idle, p.closed = nil, true
}
