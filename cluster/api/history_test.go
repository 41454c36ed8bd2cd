package api_test

import (
	"net/http"
	"testing"
)

// The index is of another history, so waiting for the log to reach it would hide all changes until then.
func TestWatchBeyondTheLog(t *testing.T) {
	w := newWorld(t, "m1")
	if code, body, _ := w.raw(w.identity("n1", "node"), w.addrs[0], "GET", "/v1/watch?since=1000000", nil); code != http.StatusGone {
		t.Errorf("%d %s", code, body)
	}
}
