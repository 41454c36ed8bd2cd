//go:build !unix

package openssh

import (
	"errors"
	"os/exec"
)

func detach(*exec.Cmd) {}

func terminate(cmd *exec.Cmd) error { return cmd.Process.Kill() }

// runGuarded is only needed for master processes. All others end when their input does.
func runGuarded(*exec.Cmd, string) error { return errors.ErrUnsupported }
