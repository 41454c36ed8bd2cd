//go:build unix

package openssh

import (
	"fmt"
	"os/exec"
	"syscall"
)

// detach takes the terminal away from a process. A bastion's ssh, which does not inherit BatchMode, then cannot
// prompt, and Ctrl-C leaves the connection open for the command's cleanup.
func detach(cmd *exec.Cmd) { cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} }

// signalTarget returns the ID of a process, or that of its group if it is detached, which includes its ProxyCommand.
func signalTarget(cmd *exec.Cmd) int {
	if cmd.SysProcAttr != nil {
		return -cmd.Process.Pid
	}
	return cmd.Process.Pid
}

// terminate ends a process with a signal that lets it restore the terminal.
func terminate(cmd *exec.Cmd) error { return syscall.Kill(signalTarget(cmd), syscall.SIGTERM) }

// runGuarded runs cmd. If this process ends first, even by SIGKILL, a shell sees the end of its input, terminates
// cmd and removes dir.
func runGuarded(cmd *exec.Cmd, dir string) error {
	const script = `read -r target && { read -r ended || kill -s TERM -- "$target"; }; rm -rf -- "$1"`
	guard := exec.Command("/bin/sh", "-c", script, "berth-ssh-guard", dir)
	detach(guard)
	input, err := guard.StdinPipe()
	if err != nil {
		return err
	}
	if err := guard.Start(); err != nil {
		return err
	}
	defer func() {
		input.Close()
		_ = guard.Wait() // The caller removes dir too.
	}()
	if err := cmd.Start(); err != nil {
		return err
	}
	fmt.Fprintln(input, signalTarget(cmd))
	defer fmt.Fprintln(input, "ended")
	return cmd.Wait()
}
