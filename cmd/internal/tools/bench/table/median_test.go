package table

import (
	"slices"
	"testing"
)

func TestMedianKeepsFailures(t *testing.T) {
	of := func(n float64) Value { return Value{State: Measured, Number: n} }
	stopped, extra := Value{State: Unfinished, Number: 1}, Line{Work: "done at the limit", Build: of(7)}
	got := Median([]Row{
		{Seconds: 1, Lines: []Line{{Work: "rate", Release: of(90), Build: of(5), Peer: of(2)}}},
		{Seconds: 2, Lines: []Line{{Work: "rate", Release: of(1), Build: stopped, Peer: of(3)}, extra}},
		{Seconds: 4, Lines: []Line{{Work: "rate", Release: of(3), Build: of(6), Peer: of(1)}}},
	})
	if want := []Line{{Work: "rate", Release: of(3), Build: stopped, Peer: of(2)}, extra}; got.Seconds != 7 || !slices.Equal(got.Lines, want) {
		t.Errorf("got %+v, want the lines %+v and 7 seconds", got, want)
	}
}
