package lab

import (
	"io"
	"testing"
	"time"
)

func TestOutage(t *testing.T) {
	answer := func(start, end int64) Result { return Result{Start: time.Unix(start, 0), End: time.Unix(end, 0)} }
	failure := func(start int64) Result { return Result{Start: time.Unix(start, 0), Err: io.EOF} }
	for name, c := range map[string]struct {
		results       Results
		ended         bool
		outage, pause float64
	}{
		"requests hang":    {Results{answer(-1, -1), answer(1, 9), answer(2, 8)}, true, 8, 9},
		"a relapse":        {Results{failure(1), answer(2, 2), failure(30), answer(31, 32)}, true, 32, 30},
		"the last one bad": {Results{answer(1, 1), failure(2)}, false, 0, 0},
		"no answer since":  {Results{answer(-1, 1)}, false, 0, 0},
	} {
		outage, ended := c.results.Outage(time.Unix(0, 0))
		if pause := c.results.LongestPause(); ended != c.ended || outage.Seconds() != c.outage || pause.Seconds() != c.pause {
			t.Errorf("%s: got %t, %s and %s, want %t, %gs and %gs", name, ended, outage, pause, c.ended, c.outage, c.pause)
		}
	}
}
