package main

import (
	"fmt"
	"runtime"
	"time"
)

const maxWork = 100 * time.Millisecond

// work spends processor time for a request such as /?work=10ms, so that autoscaling by CPU can be tried.
func work(amount string) error {
	if amount == "" {
		return nil
	}
	d, err := time.ParseDuration(amount)
	if err != nil || d > maxWork {
		return fmt.Errorf("work must be a duration of at most %s", maxWork)
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	began, err := threadTime()
	for now := began; err == nil && now-began < d; {
		now, err = threadTime()
	}
	return err
}
