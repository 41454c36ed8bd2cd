//go:build !linux

package restic

import "os/exec"

func confine(*exec.Cmd)           {}
func deprioritize(int)            {}
func written(int) int64           { return 0 }
func syncFileSystem(string) error { return nil }
