package openssh

import (
	"context"
	"io"
	"os"
	"os/exec"
	"strings"
	"time"
)

// noticeDelay is how long a login may take before its banners and other messages are shown. One that is faster has not
// needed the user.
const noticeDelay = time.Second

// startMaster returns when the master process has logged in, which it shows by creating its socket. The master opens
// no session, so the account needs no shell for forwarding.
func (c *Conn) startMaster() error {
	cmd := c.command(context.Background(), c.options.Prompt, []string{"-N", "-o", "ControlMaster=yes"})
	cmd.Stderr = c.log
	g, err := startGuard(c.dir, c.idleDir(), c.options.Persist)
	if err == nil {
		err = g.start(cmd)
	}
	if err != nil {
		c.cleanUp()
		return err
	}
	exited := exitOf(cmd)
	loggedIn := c.awaitLogin(exited)
	if loggedIn && c.options.Persist > 0 {
		c.offer(g)
	}
	go c.supervise(g, exited)
	if !loggedIn {
		return c.host.loginError(c.logSince(0))
	}
	return nil
}

// exitOf returns a channel that is closed when a started process has ended.
func exitOf(cmd *exec.Cmd) <-chan struct{} {
	exited := make(chan struct{})
	go func() {
		defer close(exited)
		_ = cmd.Wait() // Its log has the reason.
	}()
	return exited
}

// awaitLogin reports whether the control socket has appeared before the process or the connection has ended. Meanwhile
// it shows the messages, which may have a link at which the user has to sign in.
func (c *Conn) awaitLogin(exited <-chan struct{}) bool {
	began, shown := time.Now(), 0
	for tick := time.Tick(5 * time.Millisecond); ; {
		select {
		case <-exited:
			return false
		case <-c.life.Done():
			return false
		case <-tick:
		}
		if _, err := os.Stat(c.socket()); err == nil {
			return true
		}
		if c.options.Notices == nil || time.Since(began) < noticeDelay && !c.options.Prompt {
			continue
		}
		if text := c.logSince(0); len(text) > shown {
			_, _ = io.WriteString(c.options.Notices, Printable(text[shown:]))
			shown = len(text)
		}
	}
}

// supervise ends the connection with its master process, or leaves that process to the guard when the connection ends.
func (c *Conn) supervise(g *guard, exited <-chan struct{}) {
	defer c.cleanUp()
	select {
	case <-exited:
		c.settleOffer()
		g.forget()
	case <-c.life.Done():
		c.settleOffer()
	}
	if kept := g.release(); kept {
		return
	}
	select {
	case <-exited: // it has restored the terminal
	case <-time.After(waitDelay):
	}
}

// logSize returns the offset of the master's next message.
func (c *Conn) logSize() int64 {
	info, err := c.log.Stat()
	if err != nil {
		return 0
	}
	return info.Size()
}

func (c *Conn) logSince(offset int64) string {
	text, _ := io.ReadAll(io.NewSectionReader(c.log, offset, tailSize)) // A closed connection has no log.
	return strings.ReplaceAll(string(text), "\r", "")
}
