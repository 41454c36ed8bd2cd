package parallel

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
)

// A defect that one object of a plan brings out costs the request, not the master.
func TestPanicsOfParallelWorkAreTheCallers(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2)) // with one CPU, Each starts no goroutines
	defer func() {
		text := fmt.Sprint(recover())
		if !strings.HasPrefix(text, "no such thing\n") || !strings.Contains(text, "parallel_test.go") {
			t.Errorf("panicked with %s", text)
		}
	}()
	_ = Each(100, func(i int) error {
		if i == 7 {
			panic("no such thing")
		}
		return nil
	})
	t.Error("went on")
}
