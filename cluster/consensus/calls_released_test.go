package consensus

import (
	"bufio"
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// TestReleasedCalls reads the calls that the masters of each release have exchanged, and writes them again.
// cmd/internal/e2e/released/testdata/record.sh records them.
func TestReleasedCalls(t *testing.T) {
	rewriteCalls[callRequest](t, "testdata/calls-*.in")
	rewriteCalls[callReply](t, "testdata/calls-*.out")
}

func rewriteCalls[T callRequest | callReply](t *testing.T, pattern string) {
	files, _ := filepath.Glob(pattern)
	if len(files) == 0 {
		t.Fatalf("no file matches %s", pattern)
	}
	for _, file := range files {
		recorded, err := os.ReadFile(file)
		if len(recorded) == 0 {
			t.Fatalf("%s is empty: %v", file, err)
		}
		for line := range bytes.Lines(recorded) {
			var call T
			var written bytes.Buffer
			err := errors.Join(readCall(bufio.NewReader(bytes.NewReader(line)), &call), writeCall(&written, &call))
			if err != nil || !bytes.Equal(written.Bytes(), line) {
				t.Errorf("%s: %s is written as %s: %v", file, line, &written, err)
			}
		}
	}
}
