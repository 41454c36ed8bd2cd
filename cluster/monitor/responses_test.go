package monitor_test

import (
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/monitor"
	"github.com/berthdev/berth/cluster/object"
)

// Each character is ten seconds. A dot has 100 good requests, a digit has that many errors among 100, x has one failed
// request, and a blank has none. Clients abandon half of the requests in p, and most in h. A # marks the problem.
func TestWhenASiteAnswersWithErrors(t *testing.T) {
	quiet := strings.Repeat(" ", 89)
	for name, x := range map[string][2]string{
		"a burst":          {"..9999......", "------------"},
		"rare errors":      {"444444444444", "------------"},
		"lasting errors":   {"555555......", "----#######-"},
		"long polls":       {"pppppp", "------"},
		"it hangs":         {"hhhhhh", "----##"},
		"with gaps":        {"9.99.9.9....", "-------#####"},
		"few visitors":     {"x  x  x  x  x        .", "------------#########-"},
		"no more visitors": {"xxxxx" + quiet + " ", "----" + strings.Repeat("#", 90) + "-"},
		"long ago":         {"xxxx" + quiet + "x", strings.Repeat("-", 94)},
	} {
		var responses monitor.Responses
		var status object.IngressErrors
		var got strings.Builder
		start := time.Date(2026, 12, 1, 2, 0, 0, 0, time.UTC)
		for i, c := range x[0] {
			now := start.Add(time.Duration(i) * 10 * time.Second)
			switch c {
			case ' ':
			case '.':
				responses.Add(object.Sample{Requests: 100, Errors: 0}, now)
			case 'x':
				responses.Add(object.Sample{Requests: 1, Errors: 1}, now)
			case 'p':
				responses.Add(object.Sample{Requests: 4, Abandoned: 2}, now)
			case 'h':
				responses.Add(object.Sample{Requests: 4, Abandoned: 3}, now)
			default:
				responses.Add(object.Sample{Requests: 100, Errors: uint64(c - '0')}, now)
			}
			status = responses.Errors(status, start, now)
			got.WriteString(map[bool]string{true: "-", false: "#"}[status.Since.IsZero()])
		}
		if got.String() != x[1] {
			t.Errorf("%s:\n     %s\ngot  %s\nwant %s", name, x[0], &got, x[1])
		}
	}
}

func TestNewLeaderDoesNotEndErrors(t *testing.T) {
	elected := time.Now()
	failing := object.IngressErrors{Since: elected.Add(-time.Hour)}
	if new(monitor.Responses).Errors(failing, elected, elected.Add(5*time.Minute)) != failing {
		t.Error("the errors have ended without a good response")
	}
}
