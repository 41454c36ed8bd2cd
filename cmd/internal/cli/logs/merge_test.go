package logs

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"
)

func TestMergeLogs(t *testing.T) {
	var steps []string
	source := func(pod string, first int64, seconds ...int64) *logSource {
		open := func() (io.ReadCloser, error) {
			if len(seconds) == 0 {
				return nil, errors.New("lost")
			}
			steps = append(steps, "open "+pod)
			var lines []string
			for _, s := range seconds {
				lines = append(lines, fmt.Sprint(time.Unix(s, 0).UTC().Format(time.RFC3339), " ", s))
			}
			return io.NopCloser(strings.NewReader(strings.Join(lines, "\n"))), nil
		}
		ended := func(err error) { steps = append(steps, fmt.Sprint("end ", pod, " ", err)) }
		return &logSource{pod: pod, at: time.Unix(first, 0), open: open, ended: ended}
	}
	mergeLogs([]*logSource{source("d", 8, 9), source("b", 2, 3, 5), source("a", 1, 1, 4, 4, 6), source("c", 7)}, func(pod string, line []byte) {
		steps = append(steps, pod+strings.Fields(string(line))[1])
	})
	const want = "open a, a1, open b, b3, a4, a4, b5, end b <nil>, a6, end a <nil>, end c lost, open d, d9, end d <nil>"
	if got := strings.Join(steps, ", "); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
