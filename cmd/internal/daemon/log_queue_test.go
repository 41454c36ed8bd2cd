package daemon

import (
	"encoding/json"
	"io"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
)

func TestBlockedLogDropsAndCountsLines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const lines = 100
		journal, stderr := io.Pipe()
		queue := NewLogQueue(stderr, "json")
		log := slog.New(slog.NewJSONHandler(queue, nil))
		for i := range lines {
			log.Info(strings.Repeat("x", 100<<10), "number", i)
		}
		queue.Flush() // gives up, because nothing reads yet

		go func() {
			queue.Flush()
			stderr.Close()
		}()
		written, dropped := 0, 0
		for decoder := json.NewDecoder(journal); decoder.More(); {
			var line struct{ Number, Lines int }
			switch err := decoder.Decode(&line); {
			case err != nil:
				t.Fatal(err)
			case line.Lines > 0:
				dropped += line.Lines
			case line.Number != written+dropped:
				t.Fatalf("got line %d, want line %d", line.Number, written+dropped)
			default:
				written++
			}
		}
		if dropped == 0 || written+dropped != lines {
			t.Errorf("of %d lines, %d were written and %d reported as dropped", lines, written, dropped)
		}
	})
}
