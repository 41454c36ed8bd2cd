package object

import (
	"math/rand/v2"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/berthdev/berth/cluster/clustertest/seeds"
)

var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// minute is a moment so many minutes after noon.
func minute(n float64) time.Time { return noon.Add(time.Duration(n * float64(time.Minute))) }

func TestDeadlineWithOutages(t *testing.T) {
	record := func(minutes ...float64) *Uptime { // from, until, from, until; the last until may be missing
		var o *Uptime
		for i, m := range minutes {
			if i%2 == 0 {
				o = o.Fail(minute(m))
			} else {
				o = o.Resume(minute(m))
			}
		}
		return o
	}
	for _, c := range []struct {
		name        string
		o           *Uptime
		since, d    float64
		now, expect float64
	}{
		{"no record", nil, 0, 10, 5, 10},
		{"none in that time", record(20, 25), 0, 10, 30, 10},
		{"over before it began", record(-5, -1), 0, 10, 5, 10},
		{"one", record(3, 8), 0, 10, 9, 15},
		{"two, the second in the time that the first added", record(3, 8, 12, 14), 0, 10, 15, 17},
		{"begun during one", record(-2, 3), 0, 10, 4, 13},
		{"passed as it began", record(10, 20), 0, 10, 21, 10},
		{"it lasts", record(3), 0, 10, 6, 13},
		{"begun while it lasts", record(-3), 0, 10, 6, 16},
		{"it lasts, and all time had passed before", record(11), 0, 10, 60, 10},
		{"it lasts, and next to nothing remains", record(9.999), 0, 10, 60, 60 + 1./60},
	} {
		if got := c.o.Deadline(minute(c.since), time.Duration(c.d*float64(time.Minute)), minute(c.now)); got.Sub(minute(c.expect)).Abs() > time.Microsecond {
			t.Errorf("%s: %s, not %s", c.name, got.Sub(noon), minute(c.expect).Sub(noon))
		}
	}
}

// Whatever outages there were, a deadline leaves exactly its duration of time in which
// there was none, and one that has passed stays so.
func TestDeadlineLeavesTheWholeTime(t *testing.T) {
	for seed := range seeds.Each(t, 500) {
		r := rand.New(rand.NewPCG(seed, 1))
		down := make([]bool, 3600) // by the second
		var o *Uptime
		for i := range down {
			if down[i] = i > 0 && down[i-1]; r.IntN(100) == 0 {
				down[i] = !down[i]
			}
			at := noon.Add(time.Duration(i) * time.Second)
			if down[i] && !o.Down() {
				o = o.Fail(at)
			} else if !down[i] && o.Down() {
				o = o.Resume(at)
			}
		}
		since, d := r.IntN(1000), 1+r.IntN(900)
		end := o.Deadline(noon.Add(time.Duration(since)*time.Second), time.Duration(d)*time.Second, noon.Add(time.Hour))
		up := 0
		for i := since; i < len(down) && up < d; i++ {
			if !down[i] {
				up++
			}
			if up == d && !end.Equal(noon.Add(time.Duration(i+1)*time.Second)) {
				t.Fatalf("seed %d: %d s from second %d end at %s, not at %d s; %+v", seed, d, since, end.Sub(noon), i+1, o.Spec.Outages)
			}
		}
		if up < d && !end.After(noon.Add(time.Hour)) {
			t.Fatalf("seed %d: only %d of %d s have passed, and it ended at %s", seed, up, d, end.Sub(noon))
		}
	}
}

func TestResumedGivesTheWholeTimeOnceMore(t *testing.T) {
	var o *Uptime
	if got := o.Resumed(noon); !got.Equal(noon) {
		t.Errorf("without a record: %s", got)
	}
	o = o.Fail(minute(2)).Resume(minute(7))
	o = o.Fail(minute(9)).Resume(minute(9).Add(LongOutage - time.Second)) // a change of leaders
	if got := o.Resumed(minute(1)); !got.Equal(minute(7)) {
		t.Errorf("resumed at %s, not after the long one", got.Sub(noon))
	}
	if got := o.Resumed(minute(8)); !got.Equal(minute(8)) {
		t.Errorf("begun after the outage, and %s", got.Sub(noon))
	}
}

// A clock that was set back by an hour makes nothing wait for an hour.
func TestDeadlineAfterTheClockWasSetBack(t *testing.T) {
	var o *Uptime
	o = o.Fail(minute(-5)).Resume(minute(4)).Fail(minute(20)).Resume(minute(30)).Turn(minute(0))
	if got := o.Deadline(minute(60), 10*time.Minute, minute(3)); !got.Equal(minute(10)) {
		t.Errorf("it ends at %s", got.Sub(noon))
	}
	if got := o.Deadline(minute(1), 10*time.Minute, minute(3)); !got.Equal(minute(11)) {
		t.Errorf("what was noted since ends at %s", got.Sub(noon))
	}
}

func TestTheRecordStaysShort(t *testing.T) {
	var o *Uptime
	for i := range 3 * outagesKept {
		o = o.Fail(minute(float64(2 * i))).Resume(minute(float64(2*i + 1)))
	}
	if n := len(o.Spec.Outages); n != outagesKept || !o.Spec.Outages[n-1].From.Equal(minute(6*outagesKept-2)) {
		t.Errorf("%d outages, the last of %s", n, o.Spec.Outages[n-1].From.Sub(noon))
	}
}

// What has elapsed is what a deadline needs to have passed.
func TestElapsedAgreesWithDeadlines(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var o *Uptime
		at := noon
		for _, s := range rapid.SliceOfN(rapid.IntRange(1, 300), 0, 9).Draw(t, "seconds") {
			if at = at.Add(time.Duration(s) * time.Second); o.Down() {
				o = o.Resume(at)
			} else {
				o = o.Fail(at)
			}
		}
		second := func(n int) time.Time { return noon.Add(time.Duration(n) * time.Second) }
		since := rapid.IntRange(0, 2000).Draw(t, "since")
		now := second(since + rapid.IntRange(0, 2000).Draw(t, "for"))
		if at.After(now) {
			now = at // nothing is noted of times to come
		}
		d := time.Duration(rapid.IntRange(1, 2000).Draw(t, "deadline")) * time.Second
		passed := !o.Deadline(second(since), d, now).After(now)
		if elapsed := o.Elapsed(second(since), now); passed != (elapsed >= d) {
			t.Fatalf("%s of %s have elapsed, and the deadline has passed: %v; %+v", elapsed, d, passed, o)
		}
	})
}
