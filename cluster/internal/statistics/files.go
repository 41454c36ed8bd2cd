package statistics

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

const (
	// Retention is how long samples are kept.
	Retention = 24 * time.Hour
	// memoryRetention is the same for blocks that cannot be written to the disk.
	memoryRetention = time.Hour

	fileName = "%d-%x-%d" // minute, writer and version
)

// blockID identifies a block on all masters.
type blockID struct {
	Minute int64  `json:"minute"` // its start as a Unix time
	Writer uint64 `json:"writer"`
}

func (id blockID) start() time.Time { return time.Unix(id.Minute, 0).UTC() }

type entry struct {
	version  int    // counts the changes by the writer
	sequence int    // the order in which this process has stored its blocks
	unsaved  []byte // the data if it has no file
}

// files keeps the newest version of each block. It is not safe for concurrent use.
type files struct {
	dir      string // if it is empty, blocks stay in memory
	index    map[blockID]entry
	sequence int
	buffer   bytes.Buffer
}

// load finds the blocks of earlier processes, unless it has done so.
func (f *files) load() {
	if f.index != nil {
		return
	}
	f.index = map[blockID]entry{}
	found, _ := os.ReadDir(f.dir) // the other masters have copies
	for _, file := range found {
		var id blockID
		var e entry
		if _, err := fmt.Sscanf(file.Name(), fileName, &id.Minute, &id.Writer, &e.version); err != nil {
			continue
		}
		if e.version > f.index[id].version && f.readFile(id, e.version) != nil {
			f.replace(id, e)
		} else {
			f.removeFile(id, e.version)
		}
	}
}

func (f *files) path(id blockID, version int) string {
	return filepath.Join(f.dir, fmt.Sprintf(fileName, id.Minute, id.Writer, version))
}

// read returns the data of a block, or nil. It is valid until the next call.
func (f *files) read(id blockID) []byte {
	e, ok := f.index[id]
	if !ok || e.unsaved != nil {
		return e.unsaved
	}
	return f.readFile(id, e.version)
}

func (f *files) readFile(id blockID, version int) []byte {
	file, err := os.Open(f.path(id, version))
	if err != nil {
		return nil
	}
	defer file.Close()
	f.buffer.Reset()
	if _, err := f.buffer.ReadFrom(file); err != nil || !isIntact(f.buffer.Bytes()) {
		return nil
	}
	return f.buffer.Bytes()
}

// write stores a new version of a block. It uses memory if the disk is full, which the master reports anyway.
func (f *files) write(id blockID, version int, data []byte) {
	e := entry{version: version}
	if f.dir == "" || f.writeFile(id, version, data) != nil {
		e.unsaved = data
	}
	f.replace(id, e)
}

func (f *files) writeFile(id blockID, version int, data []byte) error {
	if err := os.MkdirAll(f.dir, 0o700); err != nil {
		return err
	}
	return os.WriteFile(f.path(id, version), data, 0o600)
}

func (f *files) replace(id blockID, e entry) {
	if old, ok := f.index[id]; ok {
		f.removeFile(id, old.version)
	}
	f.sequence++
	e.sequence = f.sequence
	f.index[id] = e
}

func (f *files) removeFile(id blockID, version int) {
	if f.dir != "" {
		_ = os.Remove(f.path(id, version)) // the next process tries again
	}
}

// expire deletes old blocks, and those that a wrong clock has dated far ahead.
func (f *files) expire(now time.Time) {
	for id, e := range f.index {
		age := now.Sub(id.start()).Abs()
		if age > Retention || e.unsaved != nil && age > memoryRetention {
			f.removeFile(id, e.version)
			delete(f.index, id)
		}
	}
}
