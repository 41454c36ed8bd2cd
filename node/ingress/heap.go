package ingress

import (
	"context"
	"runtime"
	"runtime/debug"
	runtimemetrics "runtime/metrics"
	"time"
)

const (
	// maxHeadroom limits the garbage that a small heap may accumulate between two collections.
	maxHeadroom = 64 << 20
	// minHeap is the runtime's smallest heap target, which it also multiplies by the percentage.
	minHeap = 4 << 20
	// usualPercent is the default of GOGC.
	usualPercent = 100
)

// paceCollections adapts the process's garbage collector to the load until ctx ends. A node's heap is so small
// that a busy ingress would collect it many times a second. A fixed floor would cost idle nodes memory too.
func paceCollections(ctx context.Context) {
	defer debug.SetGCPercent(debug.SetGCPercent(usualPercent))
	samples := []runtimemetrics.Sample{{Name: "/gc/heap/allocs:bytes"}, {Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/stack:bytes"}}
	runtimemetrics.Read(samples)
	for current := usualPercent; ; {
		began, allocated := time.Now(), samples[0].Value.Uint64()
		select {
		case <-ctx.Done():
			return
		case <-nextCollection():
		}
		runtimemetrics.Read(samples)
		rate := float64(samples[0].Value.Uint64()-allocated) / max(time.Since(began), time.Millisecond).Seconds()
		if percent := gcPercent(samples[1].Value.Uint64()+samples[2].Value.Uint64(), uint64(rate)); percent != current {
			current = percent
			debug.SetGCPercent(percent)
		}
	}
}

// gcPercent returns the value of GOGC that leaves room for the allocations of two seconds.
func gcPercent(live, bytesPerSecond uint64) int {
	return max(usualPercent, int(100*min(2*bytesPerSecond, maxHeadroom)/max(live, minHeap)))
}

// nextCollection returns a channel that is closed after the next garbage collection.
func nextCollection() <-chan struct{} {
	done := make(chan struct{})
	// The object is a pointer, because the runtime may combine small objects that contain none with live ones.
	runtime.AddCleanup(new(*byte), func(c chan struct{}) { close(c) }, done)
	return done
}
