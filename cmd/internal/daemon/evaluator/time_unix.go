//go:build unix

package evaluator

import (
	"syscall"
	"time"
)

// processorTime returns how long this process has computed. Unlike the clock, it does not depend on what
// else the machine does.
func processorTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // it fails only for wrong arguments
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
