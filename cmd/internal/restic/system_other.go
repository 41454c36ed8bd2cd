//go:build !linux

package restic

import "os/exec"

func confine(*exec.Cmd)                                 {}
func deprioritize(int)                                  {}
func transferred(int) (read, written int64, known bool) { return 0, 0, false }
func mayBeRestic(int) bool                              { return true }
func syncFileSystem(string) error                       { return nil }
