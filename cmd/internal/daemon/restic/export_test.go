package restic

import (
	"testing"
	"time"
)

func init() { patience = time.Second }

// SetLongestStall changes the limit for a test that does not run in parallel.
func SetLongestStall(t *testing.T, limit time.Duration) {
	before := longestStall
	t.Cleanup(func() { longestStall = before })
	longestStall = limit
}
