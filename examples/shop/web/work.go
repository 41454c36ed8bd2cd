package main

import (
	"fmt"
	"net/http"
	"runtime"
	"sync"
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

// serial handles one request at a time, probes included, and takes at least a given time for each.
func serial(next http.Handler, each time.Duration) http.Handler {
	var busy sync.Mutex
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		busy.Lock()
		defer busy.Unlock()
		done := time.After(each)
		next.ServeHTTP(w, r)
		<-done
	})
}
