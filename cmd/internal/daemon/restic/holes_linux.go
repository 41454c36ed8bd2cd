package restic

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

var zeroBlock [blockSize]byte

// firstRun returns the length of the blocks at the start of p that are all zero, or of which none is. p is at an
// offset in its file.
func firstRun(p []byte, offset int64) (length int, zero bool) {
	for length < len(p) {
		n := min(len(p)-length, blockSize-int((offset+int64(length))%blockSize))
		is := bytes.Equal(p[length:length+n], zeroBlock[:n])
		if length > 0 && is != zero {
			break
		}
		length, zero = length+n, is
	}
	return length, zero
}

// runWriter divides the content of a file into runs of zeros and runs of data.
type runWriter struct {
	run    func(p []byte, offset int64, zero bool) error
	offset int64
	err    error // the first one that run has returned
}

func (w *runWriter) Write(p []byte) (written int, err error) {
	for written < len(p) && w.err == nil {
		n, zero := firstRun(p[written:], w.offset)
		if w.err = w.run(p[written:written+n], w.offset, zero); w.err == nil {
			written, w.offset = written+n, w.offset+int64(n)
		}
	}
	return written, w.err
}

// punchHolesBelow frees the blocks of zeros in the files below a directory, as far as the file system allows that.
func punchHolesBelow(ctx context.Context, dir string) error {
	buffer := make([]byte, 1<<20)
	return filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			err = punchHoles(ctx, path, buffer)
		}
		switch {
		case errors.Is(err, errors.ErrUnsupported):
			return fs.SkipAll
		case errors.Is(err, fs.ErrPermission):
			return nil
		}
		return err
	})
}

func punchHoles(ctx context.Context, path string, buffer []byte) error {
	info, err := os.Lstat(path)
	if err != nil || info.Size() < blockSize {
		return err
	}
	if _, err := unix.Lgetxattr(path, "security.capability", nil); err == nil || info.Mode()&(fs.ModeSetuid|fs.ModeSetgid) != 0 {
		return nil // a write would take the program's privileges away
	}
	f, err := os.OpenFile(path, os.O_RDWR|unix.O_NOFOLLOW, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	punch := &runWriter{run: func(p []byte, offset int64, zero bool) error {
		if !zero || ctx.Err() != nil {
			return context.Cause(ctx)
		}
		length := int64(len(p))
		if offset+length == info.Size() {
			length += blockSize // this also frees an incomplete last block
		}
		for {
			if err := unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, offset, length); !errors.Is(err, unix.EINTR) {
				return os.NewSyscallError("fallocate", err)
			}
		}
	}}
	if _, err := io.CopyBuffer(punch, io.LimitReader(f, info.Size()), buffer); err != nil {
		return err
	}
	return os.Chtimes(path, time.Time{}, info.ModTime())
}
