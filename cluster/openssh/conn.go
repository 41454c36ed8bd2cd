package openssh

import (
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/cenkalti/backoff/v7"

	"github.com/berthdev/berth/cluster/object"
)

const (
	// FailureStatus is the exit status with which ssh reports its own failures.
	FailureStatus = 255
	// LoginTimeout limits a login without prompts. An agent may still wait for a touch or a confirmation.
	LoginTimeout = time.Minute
	// pinnedAlias is the name under which ssh looks up a pinned key.
	pinnedAlias = "berth-pinned-host"
	// waitDelay limits the wait for a process that is ending. A ProxyCommand or the master may keep its pipes open.
	waitDelay = 5 * time.Second
)

// Options apply to the logins at all hosts.
type Options struct {
	// Config is the file that ssh reads instead of ~/.ssh/config. It may be empty.
	Config string
	// Prompt lets ssh ask on the terminal if it cannot log in otherwise.
	Prompt bool
	// Persist is how long a login stays open after its use, for the next process of the same user. Windows ignores it.
	Persist time.Duration
	// Notices receives the banners and other messages of a login that has to wait. It may be nil.
	Notices io.Writer

	separateLogins bool // tests set it to behave as on Windows
}

func (o Options) multiplexes() bool { return runtime.GOOS != "windows" && !o.separateLogins }

// Conn is a login at a host. It ends with Close, when the host stops answering, or with this process.
type Conn struct {
	host    Host
	options Options
	dir     string   // has the control socket, the log and the pinned key
	log     *os.File // of the process that has logged in

	idlePrefix string // see persist.go

	life  context.Context // its end stops all processes of the connection
	end   context.CancelFunc
	ended chan struct{} // closed when the master process and dir are gone
}

// terminal is held during a prompt.
var terminal = make(chan struct{}, 1)

// WithTerminal calls ask when no other prompt is using the terminal.
func WithTerminal[T any](ctx context.Context, ask func() (T, error)) (T, error) {
	select {
	case terminal <- struct{}{}:
		defer func() { <-terminal }()
		return ask()
	case <-ctx.Done():
		var none T
		return none, ctx.Err()
	}
}

// Connect logs in to a host. Concurrent calls run in parallel, except for those that need a prompt. ctx limits only
// the login.
func Connect(ctx context.Context, host Host, options Options) (*Conn, error) {
	if err := host.Check(); err != nil {
		return nil, err
	}
	if _, err := exec.LookPath("ssh"); err != nil {
		e := object.Errorf(object.CodeInvalid, object.Ref{}, "%w", ErrNotInstalled)
		e.Hint = "Install the OpenSSH client, such as the package openssh-client, and check PATH."
		return nil, e
	}
	batch := options
	batch.Prompt = false
	conn, err := backoff.Retry(ctx, func() (*Conn, error) {
		conn, err := login(ctx, host, batch)
		if err != nil && !errors.Is(err, errDropped) {
			return nil, backoff.Permanent(err)
		}
		return conn, err
	}, backoff.WithMaxTries(7), backoff.WithMaxElapsedTime(LoginTimeout), backoff.WithBackOff(&backoff.ExponentialBackOff{
		InitialInterval: 200 * time.Millisecond, Multiplier: 1.5, RandomizationFactor: 0.5, MaxInterval: 2 * time.Second,
	}))
	err = backoff.LastError(err)
	if options.Prompt && needsPrompt(err) {
		return WithTerminal(ctx, func() (*Conn, error) { return login(ctx, host, options) })
	}
	return conn, err
}

// login makes one attempt.
func login(ctx context.Context, host Host, options Options) (*Conn, error) {
	if !options.Prompt {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, LoginTimeout, host.Unreachable("the login timed out"))
		defer cancel()
	}
	var prefix string
	if options.multiplexes() && options.Persist > 0 {
		var err error
		if prefix, err = idlePrefix(ctx, host, options); err != nil {
			options.Persist = 0 // The login explains what is wrong with the configuration.
		} else if c := resume(ctx, host, options, prefix); c != nil {
			return c, nil
		}
	}
	c := newConn(host, options, prefix)
	if err := c.makeDir(); err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, c.end)()
	start := c.testLogin
	if options.multiplexes() {
		start = c.startMaster
	}
	err := start()
	if ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	if err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

func newConn(host Host, options Options, idlePrefix string) *Conn {
	c := &Conn{host: host, options: options, idlePrefix: idlePrefix, ended: make(chan struct{})}
	c.life, c.end = context.WithCancel(context.Background())
	return c
}

// socketParent matches the directories that can hold control sockets. The path of a socket has at most 104 bytes, of
// which ssh uses 17 for a suffix, and ssh expands some characters in it.
var socketParent = regexp.MustCompile(`^/[\w./-]{0,55}$`)

// socketDirs returns the directory that has those of all connections.
func socketDirs() string {
	if runtime.GOOS != "windows" && !socketParent.MatchString(os.TempDir()) {
		return "/tmp"
	}
	return os.TempDir()
}

func (c *Conn) makeDir() (err error) {
	if c.dir, err = os.MkdirTemp(socketDirs(), "berth-ssh-"); err != nil {
		return err
	}
	if c.host.Key != "" {
		err = os.WriteFile(c.knownHosts(), []byte(pinnedAlias+" "+c.host.publicKey()+"\n"), 0o600)
	}
	if err == nil {
		c.log, err = os.OpenFile(c.logFile(), os.O_CREATE|os.O_RDWR|os.O_APPEND, 0o600)
	}
	if err != nil {
		return errors.Join(err, os.RemoveAll(c.dir))
	}
	return nil
}

func (c *Conn) logFile() string    { return filepath.Join(c.dir, "log") }
func (c *Conn) socket() string     { return filepath.Join(c.dir, "socket") }
func (c *Conn) knownHosts() string { return filepath.Join(c.dir, "known_hosts") }

// testLogin checks that later processes can log in without a master.
func (c *Conn) testLogin() error {
	defer func() { context.AfterFunc(c.life, c.cleanUp) }()
	if c.host.Key == "" {
		defer os.RemoveAll(c.dir) // No guard does that if the process ends without Close.
	}
	defer c.log.Close() // Windows cannot delete an open file.
	cmd := c.command(c.life, c.options.Prompt, nil, "exit")
	cmd.Stderr = c.log
	if err := cmd.Start(); err != nil {
		return err
	}
	exited := exitOf(cmd)
	c.awaitLogin(exited)
	<-exited
	if cmd.ProcessState.ExitCode() == FailureStatus {
		return c.host.loginError(c.logSince(0))
	}
	return nil
}

func (c *Conn) cleanUp() {
	c.end()
	_ = os.RemoveAll(c.dir) // It contains no secret.
	close(c.ended)
}

// command returns an ssh process that ends with ctx. Because ssh uses the first value of each option,
// flags override the settings here, which override the user's configuration.
func (c *Conn) command(ctx context.Context, prompt bool, flags []string, remote ...string) *exec.Cmd {
	settings := []string{
		"ControlMaster=no", "ControlPersist=no", "LogLevel=INFO", "ServerAliveInterval=5",
		"ClearAllForwardings=yes", "ForwardAgent=no", "ForwardX11=no", "PermitLocalCommand=no", "RemoteCommand=none",
	}
	if prompt { // The timeouts also run while a bastion or a second factor waits for the user.
		settings = append(settings, "ServerAliveCountMax=12")
	} else {
		settings = append(settings, "ServerAliveCountMax=3", "ConnectTimeout=15", "BatchMode=yes")
	}
	if c.options.multiplexes() {
		settings = append(settings, "ControlPath="+c.socket())
	} else {
		settings = append(settings, "ControlPath=none")
	}
	if c.host.Key != "" {
		file := `"` + filepath.ToSlash(c.knownHosts()) + `"`
		settings = append(settings, "HostKeyAlias="+pinnedAlias, "UserKnownHostsFile="+file, "GlobalKnownHostsFile="+file,
			"StrictHostKeyChecking=yes", "CheckHostIP=no", "UpdateHostKeys=no", "VerifyHostKeyDNS=no", "NoHostAuthenticationForLocalhost=no")
	}
	args := slices.Concat([]string{"-T"}, c.options.arguments(), flags)
	for _, setting := range settings {
		args = append(args, "-o", setting)
	}
	cmd := exec.CommandContext(ctx, "ssh", slices.Concat(args, c.host.arguments(), remote)...)
	cmd.WaitDelay, cmd.Env = waitDelay, environment()
	if !prompt {
		cmd.Env = append(cmd.Env, "SSH_ASKPASS_REQUIRE=never")
		detach(cmd)
	}
	cmd.Cancel = func() error { return terminate(cmd) }
	return cmd
}

// environment leaves out Berth's variables, which may be secret.
func environment() []string {
	return slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "BERTH_") })
}

func (o Options) arguments() []string {
	if o.Config == "" {
		return nil
	}
	return []string{"-F", o.Config}
}

// Host returns the host of the connection.
func (c *Conn) Host() Host { return c.host }

// Close ends the connection with its sessions and forwarded connections.
func (c *Conn) Close() {
	c.end()
	<-c.ended
	c.log.Close()
}

func (c *Conn) isOpen() bool { return c != nil && c.life.Err() == nil }

// HostName returns the name or address that the SSH configuration gives a host. It does not connect.
func HostName(ctx context.Context, host Host, options Options) (string, error) {
	if err := host.Check(); err != nil {
		return "", err
	}
	settings, err := settingsOf(ctx, host, options)
	if err != nil {
		return "", err
	}
	for line := range strings.Lines(settings) {
		if name, ok := strings.CutPrefix(line, "hostname "); ok {
			return strings.TrimSpace(name), nil
		}
	}
	return "", object.Errorf(object.CodeInvalid, object.Ref{}, "ssh -G %s printed no host name", host.Destination)
}

// settingsOf returns the SSH configuration that applies to a host.
func settingsOf(ctx context.Context, host Host, options Options) (string, error) {
	settings, err := exec.CommandContext(ctx, "ssh", slices.Concat([]string{"-G"}, options.arguments(), host.arguments())...).Output()
	if err != nil {
		return "", object.Errorf(object.CodeInvalid, object.Ref{}, "ssh -G %s failed: %w", host.Destination, err)
	}
	return string(settings), nil
}
