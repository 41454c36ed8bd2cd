package ingress

import (
	"bytes"
	"io"
	"testing"
	"testing/synctest"
)

func TestHungAccessLogBlocksNoRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk, file := io.Pipe()
		defer disk.Close()
		l := newLines(file)
		go l.run(t.Context())
		entry := append(bytes.Repeat([]byte("x"), 1023), '\n')
		for range 3 * linesLimit / len(entry) {
			l.add(entry)
			synctest.Wait()
		}

		var written bytes.Buffer
		go io.Copy(&written, disk)
		synctest.Wait()
		if want := linesSize + linesLimit; written.Len() != want {
			t.Errorf("the log has %d bytes after the disk has recovered, want %d", written.Len(), want)
		}
	})
}
