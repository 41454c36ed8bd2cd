package accesslog

import (
	"iter"

	"github.com/berthdev/berth/node/runtime/container"
)

func concat(parts ...lines) lines {
	return func(yield func(container.LogLine) bool) {
		for _, part := range parts {
			for line := range part {
				if !yield(line) {
					return
				}
			}
		}
	}
}

// last reads all lines, and returns at most n from their end.
func last(all lines, n int) (kept []container.LogLine) {
	for line := range all {
		kept = append(kept, line)
		if len(kept) > n {
			kept = kept[1:]
		}
	}
	return kept
}

// merge orders the lines of two logs by time.
func merge(a, b lines) lines {
	return func(yield func(container.LogLine) bool) {
		next, stop := iter.Pull(b)
		defer stop()
		other, more := next()
		for line := range a {
			for ; more && other.Time.Before(line.Time); other, more = next() {
				if !yield(other) {
					return
				}
			}
			if !yield(line) {
				return
			}
		}
		for more && yield(other) {
			other, more = next()
		}
	}
}
