package logs

import (
	"bytes"
	"fmt"
	"io"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
)

// Wherever the connection breaks, each line arrives once, also among lines with the same time.
func TestResume(t *testing.T) {
	for breakAt := range 120 {
		synctest.Test(t, func(t *testing.T) {
			attempts := 0
			open := func(o client.LogOptions) (io.ReadCloser, error) {
				var text bytes.Buffer
				for i, second := range []int64{1, 2, 2, 2, 3} {
					if at := time.Unix(second, 0).UTC(); !at.Before(o.From) {
						fmt.Fprintln(&text, at.Format(time.RFC3339), i)
					}
				}
				attempts++
				switch attempts {
				case 1, 3:
					return io.NopCloser(io.MultiReader(io.LimitReader(&text, int64(breakAt)), iotest.ErrReader(io.ErrUnexpectedEOF))), nil
				case 2:
					return nil, &object.Error{Code: object.CodeUnavailable}
				}
				return io.NopCloser(&text), nil
			}
			got := ""
			err := Resume(t.Context(), open, client.LogOptions{}, func(l Line) { got += string(l.Text) })
			if err != nil || got != "0\n1\n2\n3\n4\n" {
				t.Errorf("after a break at byte %d: %q, %v", breakAt, got, err)
			}
		})
	}
}
