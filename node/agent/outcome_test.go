package agent

import (
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

func TestWorkersDoNotCrash(t *testing.T) {
	for _, test := range []struct {
		outcome
		worked bool
	}{
		{outcome{ran: 20 * time.Second}, true},
		{outcome{ran: time.Second}, false}, // a program that ends at once has not begun to work
		{outcome{ran: time.Hour, code: 1}, false},
		{outcome{ran: time.Hour, oom: true}, false},
		{outcome{ran: time.Hour, liveness: "no answer"}, false},
	} {
		if test.worked != test.outcome.worked() {
			t.Errorf("%+v", test)
		}
	}
}

func TestLoopOfGoodEndsNamesTheWayOut(t *testing.T) {
	for bad, want := range map[bool]string{
		true:  "container job ended 3 times, each within a minute of starting: exit code 2",
		false: `container job ended 3 times, each within a minute of starting: exit code 0 in less than 5s; use restart = "on_failure" or "never" for what runs once`,
	} {
		_, message := describe(nil, outcome{code: map[bool]int{true: 2}[bad]})
		if got := looping(&object.Container{Name: "job"}, 3, bad, message); got != want {
			t.Errorf("%q", got)
		}
	}
}
