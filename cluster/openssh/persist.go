package openssh

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"
)

// With Options.Persist, a login outlives its process in a directory whose name says what it is for. The next process takes
// it by renaming that directory. Only one process uses a login at a time, because a client that is killed at the wrong
// moment ends the master process. ControlPersist is not used, since it discards the messages of a ProxyCommand.

// answerTimeout is how long an idle login has to show that its host is still there.
const answerTimeout = 3 * time.Second

// idlePrefix returns how the directories of a host's idle logins begin. It covers all that decides who logs in where.
func idlePrefix(ctx context.Context, host Host, options Options) (string, error) {
	settings, err := settingsOf(ctx, host, options)
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", []string{settings, host.Key, options.Config, os.Getenv("SSH_AUTH_SOCK")}))
	return filepath.Join(socketDirs(), fmt.Sprintf("berth-idle-%.12x-", sum)), err
}

func (c *Conn) idleDir() string { return c.idlePrefix + filepath.Base(c.dir) }

// idleLogins returns the directories of the logins that earlier processes have left.
func idleLogins(prefix string) []string {
	idle, _ := filepath.Glob(prefix + "*") // The pattern is valid.
	return slices.DeleteFunc(idle, func(dir string) bool { return !isPrivateDir(dir) })
}

// offered has the guards of the open connections that are to outlive this process. Its mutex also protects these guards.
var offered = struct {
	sync.Mutex
	guards map[*Conn]*guard
}{guards: map[*Conn]*guard{}}

// offer has the guard keep the login for later processes.
func (c *Conn) offer(g *guard) {
	offered.Lock()
	defer offered.Unlock()
	g.keep()
	offered.guards[c] = g
}

// settleOffer keeps EndSharing from using the guard of a connection that is ending.
func (c *Conn) settleOffer() {
	offered.Lock()
	defer offered.Unlock()
	delete(offered.guards, c)
}

// EndSharing makes the next process log in to the host again. The connection itself stays usable.
//
// Call it after a failure that a new login could cure. sshd reads its configuration, the options of the key and the
// user's groups and shell only once for each login, so all existing logins would fail again after the user has corrected these.
func (c *Conn) EndSharing() {
	if c.idlePrefix == "" {
		return
	}
	offered.Lock()
	defer offered.Unlock()
	for other, g := range offered.guards {
		if other.idlePrefix == c.idlePrefix {
			g.discard()
		}
	}
	for _, idle := range idleLogins(c.idlePrefix) {
		endIdleLogin(idle)
	}
}

// endIdleLogin ends a login, unless another process takes it first.
func endIdleLogin(idle string) {
	dir, err := claimDir(idle)
	if err != nil {
		return
	}
	g, err := startGuard(dir, idle, 0)
	if err != nil {
		return
	}
	g.discard()
	g.release()
}

// resume returns a login that an earlier process has left, or nil if there is none that works.
func resume(ctx context.Context, host Host, options Options, prefix string) *Conn {
	for _, dir := range idleLogins(prefix) {
		c := newConn(host, options, prefix)
		if c.takeOver(ctx, dir) == nil {
			return c
		}
	}
	return nil
}

func (c *Conn) takeOver(ctx context.Context, idle string) (err error) {
	if c.dir, err = claimDir(idle); err != nil {
		return err
	}
	g, err := startGuard(c.dir, c.idleDir(), c.options.Persist)
	if err != nil {
		return err
	}
	g.discard()
	control, err := c.checkMaster(ctx)
	if err != nil {
		g.release()
		return err
	}
	c.offer(g)
	exited := make(chan struct{})
	go func() {
		defer close(exited)
		_, _ = io.Copy(io.Discard, control) // It ends with the master process.
	}()
	go func() {
		defer control.Close()
		c.supervise(g, exited)
	}()
	return nil
}

// checkMaster makes a round trip to the host, which may have been rebooted. It returns a connection to the master process.
func (c *Conn) checkMaster(ctx context.Context) (_ net.Conn, err error) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	test := c.command(ctx, false, []string{"-o", "ProxyCommand=false"}, "exit") // It must not log in by itself.
	err = test.Run()
	if status := test.ProcessState.ExitCode(); status < 0 || status == FailureStatus {
		return nil, err
	}
	if c.log, err = os.Open(c.logFile()); err != nil {
		return nil, err
	}
	return net.Dial("unix", c.socket())
}
