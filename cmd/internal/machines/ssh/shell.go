package ssh

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/openssh"
)

// The login shell always receives the same command line, which starts sh as root. The script and its arguments follow
// on standard input, so neither the login shell nor the log of sudo sees them. The two parts of that line have no
// single quotes, backslashes, exclamation marks or newlines, on which sh, csh and fish disagree.
const (
	// becomeRoot runs $0 as root. sudo expands %% in its prompt, so an echo of this line is not taken for the prompt.
	becomeRoot = `[ "$(id -u)" = 0 ] && exec sh -c "$0"; export LC_ALL=C; exec sudo "$1" -p berth%%sudo -- sh -c "$0"`
	sudoPrompt = "berth%sudo"

	// rootShell evaluates one line of input. It marks the output, because login shells may print before and after it,
	// and it avoids the exit status of ssh's own failures.
	rootShell = `m=berth-output; echo $m-begins >&2; echo $m-begins; IFS= read -r line || exit 0; (eval "$line"); ` +
		`status=$?; echo $m-ends; exit $((status == 255 ? 254 : status))`
	beginMark = "berth-output-begins\n"
	endMark   = "berth-output-ends\n"

	// prelude makes scripts independent of the account. With SUDO_USER, Berth would give that account a login.
	prelude = `unset SUDO_USER SUDO_UID SUDO_GID SUDO_COMMAND SUDO_HOME; umask 022; cd /; HOME=~root; ` +
		`export HOME LC_ALL=C PATH="/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:$PATH"; ` +
		`newline=$(printf '\n.'); newline=${newline%.}; `
)

// scriptLine returns the line of input with which rootShell runs a script.
func scriptLine(script string, args ...string) string {
	quoted := make([]string, len(args))
	for i, arg := range args {
		quoted[i] = quote(arg)
	}
	return prelude + "set -- " + strings.Join(quoted, " ") + "; eval " + quote(script) + "\n"
}

var quoter = strings.NewReplacer("'", `'\''`, "\n", `'"$newline"'`)

func quote(text string) string { return "'" + quoter.Replace(text) + "'" }

// openShell returns a session in which rootShell waits for its line.
func (c *Conn) openShell(ctx context.Context, stdout io.Writer) (*openssh.Session, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	sudoFlag := "-S"
	if c.client.SudoPassword == nil {
		sudoFlag = "-n"
	}
	output := &afterMark{to: stdout, begun: make(chan struct{})}
	shell, err := c.Start(fmt.Sprintf("exec sh -c '%s' '%s' %s", becomeRoot, rootShell, sudoFlag), output)
	if err != nil {
		return nil, err
	}
	if err := c.awaitRoot(ctx, shell, output.begun); err != nil {
		shell.Stdin.Close()
		if ctx.Err() == nil {
			c.EndSharing() // For example, a corrected shell or group of the account applies only to a new login.
		}
		return nil, err
	}
	return shell, nil
}

// awaitRoot waits until rootShell has begun. It sends the password only if sudo asks, and nothing else, so a script
// never reads the password, and sudo never takes a script's input for further attempts.
func (c *Conn) awaitRoot(ctx context.Context, shell *openssh.Session, begun <-chan struct{}) error {
	timeout := time.NewTimer(openssh.LoginTimeout)
	defer timeout.Stop()
	for answered := false; ; {
		changed := shell.Stderr.Changed()
		prompts := strings.Count(shell.Stderr.String(), sudoPrompt)
		if prompts > 1 {
			return c.wrongPassword()
		}
		if prompts == 1 && !answered && c.client.SudoPassword != nil {
			password, err := c.client.sudoPassword(ctx)
			if err != nil {
				return err
			}
			if strings.ContainsAny(password, "\r\n") {
				return c.Host().Failure(object.CodeInvalid, ErrSudoPassword, "the password has several lines", passwordHint)
			}
			fmt.Fprintln(shell.Stdin, password)
			answered = true
			timeout.Reset(openssh.LoginTimeout)
		}
		select {
		case <-changed:
		case <-begun:
			return nil
		case <-shell.Done():
			return c.rootError(shell)
		case <-timeout.C:
			return c.Host().Unreachable("the login shell or sudo does not answer")
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

const passwordHint = "Run the command again in a terminal to enter the password, or set BERTH_SUDO_PASSWORD. All machines that need a password get the same one."

func (c *Conn) wrongPassword() error {
	return c.Host().Failure(object.CodeUnauthorized, ErrSudoPassword, "sudo rejected the password", passwordHint)
}

// rootError explains why a session has ended before rootShell began.
func (c *Conn) rootError(shell *openssh.Session) error {
	if _, err := shell.Wait(); err != nil {
		return err
	}
	stderr := strings.ReplaceAll(shell.Stderr.String(), sudoPrompt, "")
	switch {
	case strings.Contains(stderr, "incorrect password"):
		return c.wrongPassword()
	case strings.Contains(stderr, "password is required"), strings.Contains(stderr, "authentication is required"):
		return c.Host().Failure(object.CodeUnauthorized, ErrSudoPassword, "none was given", passwordHint)
	}
	return c.Host().Failure(object.CodeForbidden, ErrNoSudo, strings.Join(openssh.LastLines(stderr, 2), " "),
		"Log in as root, or as a user who has a shell and may run all commands with sudo, without requiretty.")
}

// afterMark passes on the output that follows beginMark.
type afterMark struct {
	to     io.Writer
	begun  chan struct{} // closed when the mark has arrived
	recent []byte        // may contain the start of the mark
}

func (w *afterMark) Write(p []byte) (int, error) {
	select {
	case <-w.begun:
		return w.to.Write(p)
	default:
	}
	w.recent = append(w.recent, p...)
	_, rest, found := bytes.Cut(w.recent, []byte(beginMark))
	if !found {
		w.recent = w.recent[max(0, len(w.recent)-len(beginMark)):]
		return len(p), nil
	}
	close(w.begun)
	_, err := w.to.Write(rest)
	return len(p), err
}
