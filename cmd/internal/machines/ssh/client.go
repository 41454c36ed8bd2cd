// Package ssh runs shell scripts as root on other machines, and locks those machines against concurrent changes.
// Connections come from package openssh. It knows nothing about clusters: its callers supply the scripts, and decide
// which machines to lock.
//
//tier:long
package ssh

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/berthdev/berth/cluster/openssh"
)

// Host is a machine's SSH destination with its optional pinned key.
type Host = openssh.Host

// These are the causes of this package's errors, for errors.Is.
var (
	ErrNotInstalled   = openssh.ErrNotInstalled
	ErrUnreachable    = openssh.ErrUnreachable
	ErrRefused        = openssh.ErrRefused
	ErrUnknownHostKey = openssh.ErrUnknownHostKey
	ErrChangedHostKey = openssh.ErrChangedHostKey
	ErrNoForwarding   = openssh.ErrNoForwarding
	ErrNoSudo         = errors.New("cannot run commands as root")
	ErrSudoPassword   = errors.New("needs a valid sudo password")
	ErrLocked         = errors.New("is locked")
	ErrOwnLock        = errors.New("this command has already locked the machine")
)

// Printable replaces the characters with which a machine's output could control a terminal.
func Printable(output string) string { return openssh.Printable(output) }

// logins limits the number of simultaneous logins.
var logins = semaphore.NewWeighted(32)

// Client has the connections of one command. It is safe for concurrent use.
type Client struct {
	// Config is the file that ssh reads instead of ~/.ssh/config. It may be empty.
	Config string
	// Prompt lets ssh ask on the terminal if it cannot log in otherwise.
	Prompt bool
	// Persist and Notices are as in openssh.Options.
	Persist time.Duration
	Notices io.Writer
	// SudoPassword is called at most once, when sudo first asks. If it is nil, sudo must not need a password.
	SudoPassword func() (string, error)

	dialer openssh.Dialer

	askOnce     sync.Once
	password    string
	passwordErr error
}

// Conn is a connection to a machine on which the user can become root. It is safe for concurrent use.
type Conn struct {
	*openssh.Conn
	client *Client
	lock   atomic.Pointer[Lock] // nil unless the machine is locked through this connection
}

// Connect logs in to a machine, and checks that the user is root or may use sudo. ctx limits only this call.
func (c *Client) Connect(ctx context.Context, host Host) (*Conn, error) {
	if err := logins.Acquire(ctx, 1); err != nil {
		return nil, err
	}
	login, err := openssh.Connect(ctx, host, c.Options())
	logins.Release(1)
	if err != nil {
		return nil, err
	}
	conn := &Conn{Conn: login, client: c}
	shell, err := conn.openShell(ctx, io.Discard)
	if err != nil {
		conn.Close()
		return nil, err
	}
	shell.Stdin.Close()
	c.dialer.Add(login)
	return conn, nil
}

// Options returns the options of the client's logins.
func (c *Client) Options() openssh.Options {
	return openssh.Options{Config: c.Config, Prompt: c.Prompt, Persist: c.Persist, Notices: c.Notices}
}

// Dial opens a TCP connection through any of the open connections.
func (c *Client) Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	return c.dialer.Dial(ctx, network, addr)
}

// HostName returns the name or address that the SSH configuration gives a destination. It does not connect.
func (c *Client) HostName(ctx context.Context, destination string) (string, error) {
	return openssh.HostName(ctx, Host{Destination: destination}, openssh.Options{Config: c.Config})
}

// Close ends all connections.
func (c *Client) Close() { c.dialer.Close() }

func (c *Client) sudoPassword(ctx context.Context) (string, error) {
	c.askOnce.Do(func() { c.password, c.passwordErr = openssh.WithTerminal(ctx, c.SudoPassword) })
	return c.password, c.passwordErr
}
