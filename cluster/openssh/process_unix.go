//go:build unix

package openssh

import (
	"errors"
	"os"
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

// isPrivateDir reports whether a path is a directory that only this user can have made or entered.
func isPrivateDir(path string) bool {
	info, err := os.Lstat(path)
	if err != nil || !info.IsDir() || info.Mode().Perm() != 0o700 {
		return false
	}
	return int(info.Sys().(*syscall.Stat_t).Uid) == os.Geteuid()
}

// claimDir gives a directory a new name, and returns that. Of several processes, only one succeeds.
func claimDir(path string) (string, error) {
	claimed, err := os.MkdirTemp(socketDirs(), "berth-ssh-")
	if err != nil {
		return "", err
	}
	if err := syscall.Rename(path, claimed); err != nil { // Unlike os.Rename, it replaces an empty directory.
		return "", errors.Join(err, os.Remove(claimed))
	}
	return claimed, nil
}
