// Package spool stores request bodies while they arrive, so that a slow client occupies no worker of an application.
// It knows nothing of HTTP or of time limits. What it has no room for is passed through, so it never fails a request.
package spool

import (
	"bytes"
	"errors"
	"io"
	"os"
	"sync/atomic"

	"golang.org/x/sys/unix"
)

// Limits are numbers of bytes, for one body and for all together.
type Limits struct {
	MemoryEach, Memory int64
	DiskEach, Disk     int64
}

// Spool keeps the start of each body in memory, and its remainder in a file without a name.
type Spool struct {
	Dir    string // if it is empty, no files are used
	Limits Limits

	memory, disk usage
}

type usage struct{ atomic.Int64 }

func (u *usage) reserve(n, limit int64) bool {
	if u.Add(n) > limit {
		u.Add(-n)
		return false
	}
	return true
}

// Used returns the bytes that the open bodies occupy.
func (s *Spool) Used() (memory, disk int64) { return s.memory.Load(), s.disk.Load() }

// Body has the same content as the reader from which it was made.
type Body struct {
	io.Reader
	// Whole is false if a limit was reached or the disk has failed. The remainder is then read when it is needed.
	Whole bool

	spool     *Spool
	head      []byte
	file      *os.File
	onDisk    int64
	diskLimit int64 // for all bodies
}

// Size returns the number of stored bytes.
func (b *Body) Size() int64 { return int64(len(b.head)) + b.onDisk }

// Store reads as much as the limits allow, by way of a scratch buffer. It returns only errors of the reader.
func (s *Spool) Store(from io.Reader, scratch []byte) (*Body, error) {
	b := &Body{spool: s}
	for {
		n, err := from.Read(scratch)
		if err != nil && !errors.Is(err, io.EOF) {
			b.Release()
			return nil, err
		}
		if part := scratch[:n]; !b.addToMemory(part) && !b.addToFile(part) {
			b.Reader = io.MultiReader(b.stored(), bytes.NewReader(bytes.Clone(part)), from)
			return b, nil
		}
		if err != nil {
			b.Reader = b.stored()
			b.Whole = true
			return b, nil
		}
	}
}

func (b *Body) stored() io.Reader {
	if b.file == nil {
		return bytes.NewReader(b.head)
	}
	return io.MultiReader(bytes.NewReader(b.head), io.NewSectionReader(b.file, 0, b.onDisk))
}

func (b *Body) addToMemory(part []byte) bool {
	limits := b.spool.Limits
	needed, has := int64(len(b.head)+len(part)), int64(cap(b.head))
	if b.file != nil || needed > limits.MemoryEach {
		return false
	}
	if needed > has {
		size := min(max(needed, 2*has), limits.MemoryEach)
		if !b.spool.memory.reserve(size-has, limits.Memory) {
			return false
		}
		b.head = append(make([]byte, 0, size), b.head...)
	}
	b.head = append(b.head, part...)
	return true
}

func (b *Body) addToFile(part []byte) bool {
	if b.file == nil && !b.createFile() {
		return false
	}
	size := int64(len(part))
	if b.onDisk+size > b.spool.Limits.DiskEach || !b.spool.disk.reserve(size, b.diskLimit) {
		return false
	}
	if _, err := b.file.Write(part); err != nil {
		b.spool.disk.Add(-size)
		return false
	}
	b.onDisk += size
	return true
}

func (b *Body) createFile() bool {
	dir := b.spool.Dir
	var fs unix.Statfs_t
	if os.MkdirAll(dir, 0o700) != nil || unix.Statfs(dir, &fs) != nil {
		return false
	}
	file, err := os.CreateTemp(dir, "body")
	if err != nil {
		return false
	}
	_ = os.Remove(file.Name()) // a crash then leaves nothing behind
	b.file = file
	free := int64(fs.Bavail * uint64(fs.Bsize))
	b.diskLimit = min(b.spool.Limits.Disk, free/4) // visitors must not fill the disk
	return true
}

// Release frees the room of the body. It must be called once, and a read may still be in progress.
func (b *Body) Release() {
	if b.file != nil {
		_ = b.file.Close() // its content is discarded
	}
	b.spool.memory.Add(-int64(cap(b.head)))
	b.spool.disk.Add(-b.onDisk)
}
