package ingress

import (
	"runtime"
	"testing"
)

func TestOnlySmallBusyHeapsGetHeadroom(t *testing.T) {
	for _, c := range []struct {
		liveMiB, rateMiB uint64
		want             int
	}{{8, 1, 100}, {8, 8, 200}, {8, 500, 800}, {0, 500, 1600}, {300, 500, 100}} {
		if got := gcPercent(c.liveMiB<<20, c.rateMiB<<20); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
	collected := nextCollection()
	runtime.GC()
	<-collected
}
