package relay

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestReleasedRelay reads both directions of a relay between masters of each release that has relays. gob drops the
// fields that it does not know, so each field must have a value. cmd/internal/e2e/released/testdata/record.sh records them.
func TestReleasedRelay(t *testing.T) {
	files, _ := filepath.Glob("testdata/relay-*.in")
	if len(files) == 0 {
		t.Fatal("testdata has no recording")
	}
	for _, file := range files {
		in, err1 := os.ReadFile(file)
		out, err2 := os.ReadFile(strings.TrimSuffix(file, ".in") + ".out")
		_, out, upgraded := bytes.Cut(out, []byte("Upgrade: "+Protocol+"\r\n\r\n"))
		if !upgraded || err1 != nil {
			t.Fatalf("%s is not a connection of the protocol %s: %v", file, Protocol, errors.Join(err1, err2))
		}
		writes, answered := map[uint64]bool{}, 0
		err1 = receive(bytes.NewReader(in), func(m *message) {
			writes[m.ID] = m.ID > 0 && (m.Method == http.MethodPut || m.Method == http.MethodPost) && strings.HasPrefix(m.URI, "/v1/") &&
				m.header().Get("Berth-Format") != "" && json.Valid(m.Body)
		})
		err2 = receive(bytes.NewReader(out), func(m *message) {
			if writes[m.ID] && m.Status == http.StatusOK && json.Valid(m.Body) {
				answered++
			}
		})
		if answered == 0 || !errors.Is(err1, io.EOF) || !errors.Is(err2, io.EOF) {
			t.Errorf("%s: %d writes have an answer; the streams end with %v and %v", file, answered, err1, err2)
		}
	}
}
