package openssh

import (
	"fmt"
	"io"
	"os/exec"
	"time"
)

// guardScript carries out the last line of its input. If a rename fails, another process has taken the login.
const guardScript = `
dir=$1 idle=$2 seconds=$3 order=
while read -r line; do order=$line; done
if [ "$order" = keep ]; then
	mv -- "$dir" "$idle" || exit
	exec >/dev/null
	sleep "$seconds"
	dir=$dir.end order=discard
	mv -- "$idle" "$dir" || exit
fi
case $order in
'') ;;
discard) ssh -F /dev/null -S "$dir/socket" -O exit master ;;
*) kill -s TERM -- "$order" ;;
esac
rm -rf -- "$dir"
`

// guard is a shell that ends a master process and removes its directory. It acts at the end of its input, which also
// comes when this process is killed.
type guard struct {
	cmd    *exec.Cmd
	orders io.WriteCloser
	output io.Reader
	last   string
}

func startGuard(dir, idle string, persist time.Duration) (g *guard, err error) {
	g = &guard{cmd: exec.Command("/bin/sh", "-c", guardScript, "berth-ssh-guard", dir, idle, fmt.Sprint(int(persist.Seconds())))}
	g.cmd.Dir, g.cmd.Env = "/", environment()
	detach(g.cmd)
	if g.orders, err = g.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	if g.output, err = g.cmd.StdoutPipe(); err != nil {
		return nil, err
	}
	return g, g.cmd.Start()
}

// start starts a master process that the guard is to terminate.
func (g *guard) start(master *exec.Cmd) error {
	if err := master.Start(); err != nil {
		g.release()
		return err
	}
	g.order(fmt.Sprint(signalTarget(master)))
	return nil
}

// keep has the guard offer the login to later processes, before it ends it.
func (g *guard) keep() { g.order("keep") }

// discard has it end the master process, which another process may have started.
func (g *guard) discard() { g.order("discard") }

// forget is for a master process that has ended, whose ID may be given to another process.
func (g *guard) forget() { g.order("") }

func (g *guard) order(line string) {
	g.last = line
	fmt.Fprintln(g.orders, line)
}

// release waits until the guard has acted, and reports whether it keeps the login.
func (g *guard) release() (kept bool) {
	g.orders.Close()
	_, _ = io.Copy(io.Discard, g.output)
	go func() { _ = g.cmd.Wait() }()
	return g.last == "keep"
}
