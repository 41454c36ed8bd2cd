package runtime

import (
	"bytes"
	"os"
)

const (
	daemonLogSize = 16 << 20
	daemonLogKept = 1 << 20 // of a log that has exceeded daemonLogSize
)

// trimLog keeps only the last lines of a log that is too large. containerd cannot reopen its log, and a pipe would
// break when the agent is killed, so the file is truncated in place.
func (d *daemon) trimLog() {
	info, err := os.Stat(d.cfg.daemonLog())
	if err != nil || info.Size() <= daemonLogSize {
		return
	}
	if err := keepTail(d.cfg.daemonLog(), info.Size()); err != nil {
		d.log.Warn("cannot shorten containerd's log", "error", err)
	}
}

func keepTail(path string, size int64) error {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	tail := make([]byte, daemonLogKept)
	if _, err := f.ReadAt(tail, size-daemonLogKept); err != nil {
		return err
	}
	if err := f.Truncate(0); err != nil {
		return err
	}
	_, lines, _ := bytes.Cut(tail, []byte{'\n'})
	_, err = f.Write(lines)
	return err
}
