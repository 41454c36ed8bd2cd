package agent

import (
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/runtime/container"
)

func TestIdleLogsArePingedBetweenLines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		answer := httptest.NewRecorder()
		out := &logWriter{w: answer, text: logText{notes: true}}
		stop := out.ping(t.Context(), idleTime)
		for _, line := range []container.LogLine{{Stream: "stdout", Text: "a", Partial: true}, {Stream: "stdout", Text: "b"}} {
			if err := out.write(line, true); err != nil {
				t.Fatal(err)
			}
			<-time.After(idleTime + time.Second) // in virtual time
		}
		stop()
		if want := string([]byte{object.LogLine, 'a', 'b', '\n', object.LogNote, '\n'}); answer.Body.String() != want {
			t.Errorf("the answer is %q, want %q", answer.Body, want)
		}
	})
}
