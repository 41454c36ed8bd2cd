//go:build !unix

package openssh

import (
	"errors"
	"os/exec"
)

func detach(*exec.Cmd) {}

func terminate(cmd *exec.Cmd) error { return cmd.Process.Kill() }

// The remaining functions are only needed for master processes. All others end when their input does.

func signalTarget(cmd *exec.Cmd) int { return cmd.Process.Pid }

func isPrivateDir(string) bool { return false }

func claimDir(string) (string, error) { return "", errors.ErrUnsupported }
