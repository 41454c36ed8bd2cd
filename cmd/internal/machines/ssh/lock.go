package ssh

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/openssh"
)

const (
	// lockDir is on a file system that a reboot empties, and only root can open its files.
	lockDir = "/run/berth-lock"
	// lockExpiry is how long a machine keeps a lock without a heartbeat.
	lockExpiry = 20 * time.Second
	// ownLockStatus is the exit status of lockScript if the same holder has the lock through another connection.
	ownLockStatus = 252
	// lockedStatus is the exit status with which the two scripts refuse.
	lockedStatus = 253
	lockedHint   = "Wait for the other command, and try again. The lock of a client that has died or hangs ends within 20 seconds."
)

// lockScript holds the lock while heartbeats arrive, and answers each with a line.
const lockScript = `
dir=$1 id=$2 holder=$3 expiry=$4
mkdir -p -m 700 "$dir" && cd "$dir" && exec 9>lock || exit
flock -n 9
case $? in
0) ;;
1)
	held=$(cat holder 2>/dev/null || echo another client)
	[ "${held% since *}" != "$holder" ] || exit 252
	echo "it is held by $held" >&2
	exit 253
	;;
*) exit 1 ;;
esac
trap 'rm -f id holder' EXIT
trap exit HUP PIPE TERM
printf '%s since %s\n' "$holder" "$(date -u '+%F %T UTC')" >holder && echo "$id" >id || exit
while echo && timeout "$expiry" sh -c 'read -r heartbeat' 9>&-; do :; done
`

// stepScript runs a script under the step lock, which the daemons that it starts do not inherit. The ID fences off a
// client that has not yet noticed the loss of its lock. Output goes to deleted files first, because a write to a lost
// connection would kill the step halfway.
const stepScript = `
dir=$1 id=$2 script=$3
shift 3
mkdir -p -m 700 "$dir" && exec 9>"$dir/step" && flock 9 || exit
if [ -n "$id" ] && [ "$id" != "$(cat "$dir/id" 2>/dev/null)" ]; then
	echo "this command has lost its lock" >&2
	exit 253
fi
exec 5>"$dir/out" 6<"$dir/out" 7>"$dir/err" 8<"$dir/err"
rm "$dir/out" "$dir/err"
(exec >&5 2>&7 5>&- 6<&- 7>&- 8<&- 9>&-; unset dir id; eval "$script")
status=$?
exec 9>&-
cat <&6
tail -c 16384 <&8 >&2
exit $status
`

func (c *Conn) stepLine(command Command) string {
	var id string
	if lock := c.lock.Load(); lock != nil {
		id = lock.id
	}
	return scriptLine(stepScript, append([]string{lockDir, id, command.Script}, command.Args...)...)
}

// Lock is the exclusive right to change one machine. It is a flock that ends with the connection or its heartbeats, so
// it never has to be removed by hand.
type Lock struct {
	conn    *Conn
	id      string
	shell   *openssh.Session
	answers openssh.Tail

	lost   chan struct{}
	ending sync.Once // decides whether the lock was lost or released
}

// Lock locks the machine, or returns ErrOwnLock, or ErrLocked with the name of the holder. It then waits for a step that
// has outlived an earlier client, so that the caller reads the result of that step. ctx limits only this call.
func (c *Conn) Lock(ctx context.Context, holder string) (*Lock, error) {
	return c.lockFor(ctx, holder, lockExpiry)
}

func (c *Conn) lockFor(ctx context.Context, holder string, expiry time.Duration) (*Lock, error) {
	l := &Lock{conn: c, id: rand.Text(), lost: make(chan struct{})}
	var err error
	if l.shell, err = c.openShell(ctx, &l.answers); err != nil {
		return nil, err
	}
	fmt.Fprint(l.shell.Stdin, scriptLine(lockScript, lockDir, l.id, holder, fmt.Sprint(expiry.Seconds())))
	if err := l.awaitGrant(ctx); err != nil {
		l.shell.Kill()
		return nil, err
	}
	c.lock.Store(l)
	go l.keep(expiry)
	if _, err := c.Run(ctx, Command{Script: ":", Step: true}); err != nil {
		l.Release()
		return nil, err
	}
	return l, nil
}

// awaitGrant waits for the first answer of lockScript.
func (l *Lock) awaitGrant(ctx context.Context) error {
	silent := l.conn.Host().Unreachable("the request for its lock was not answered")
	for timeout := time.After(readTimeout); ; {
		changed := l.answers.Changed()
		if strings.HasPrefix(l.answers.String(), "\n") {
			return nil
		}
		select {
		case <-changed:
		case <-l.shell.Done():
			err := l.conn.exitError(l.shell)
			if exit, ok := errors.AsType[*ExitError](err); ok && exit.Status == ownLockStatus {
				return ErrOwnLock
			}
			return cmp.Or(err, silent)
		case <-timeout:
			return silent
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// keep sends heartbeats until the lock is released or lost. It gives up before the machine does.
func (l *Lock) keep(expiry time.Duration) {
	period := expiry / 10
	patience := expiry - 2*period
	silence := time.NewTimer(patience)
	answered := l.answers.Changed()
	for tick := time.Tick(period); ; {
		select {
		case <-tick:
			fmt.Fprintln(l.shell.Stdin)
		case <-answered:
			answered = l.answers.Changed()
			silence.Reset(patience)
		case <-silence.C:
			l.lose()
			return
		case <-l.shell.Done():
			l.lose()
			return
		}
	}
}

func (l *Lock) lose() {
	l.ending.Do(func() { close(l.lost) })
	l.shell.Kill()
}

// Lost is closed if the lock ends without Release. The holder must then stop making changes.
func (l *Lock) Lost() <-chan struct{} { return l.lost }

// Release ends the lock. It waits until the machine confirms that or counts as silent.
func (l *Lock) Release() {
	l.ending.Do(func() {})
	l.conn.lock.CompareAndSwap(l, nil)
	l.shell.Stdin.Close()
	select {
	case <-l.shell.Done():
	case <-l.lost:
	}
}
