package snapshotdir

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/consensus"
	"github.com/berthdev/berth/cluster/internal/diskusage"
	"github.com/berthdev/berth/cluster/object"
)

// Reserve is the free space that snapshots leave to the Raft log.
const Reserve = 256 << 20

const (
	scheduledName = "scheduled-20060102T150405Z.snap" // a layout of package time
	upgradeName   = "before-format-%d-index-%d.snap"
	scratchName   = ".unfinished" // the directory of files that are being written or checked
)

// Dir is a directory of snapshots. Only one goroutine at a time may save to it.
type Dir struct {
	path string
	keep int
	disk func(dir string) (object.DiskUsage, error)
}

// New returns a directory in which keep scheduled snapshots are kept. The first save creates it.
func New(path string, keep int) *Dir { return &Dir{path: path, keep: max(keep, 1), disk: diskusage.At} }

// Disk returns the size and the free space of the directory's file system; zero if they are unknown.
func (d *Dir) Disk() object.DiskUsage {
	usage, err := d.disk(d.path)
	if errors.Is(err, fs.ErrNotExist) {
		usage, _ = d.disk(filepath.Dir(d.path))
	}
	return usage
}

// File is a scheduled snapshot.
type File struct {
	Path string
	Time time.Time // zero if its name is in the future, because the clock was set back
	Size object.Bytes
}

// Scheduled returns the scheduled snapshots, the newest first.
func (d *Dir) Scheduled(now time.Time) []File {
	entries, _ := os.ReadDir(d.path) // the next save reports why the directory cannot be read
	var files []File
	for _, e := range slices.Backward(entries) {
		at, err := time.Parse(scheduledName, e.Name())
		if err != nil {
			continue
		}
		if at.After(now) {
			at = time.Time{}
		}
		if info, err := e.Info(); err == nil && info.Mode().IsRegular() {
			files = append(files, File{Path: filepath.Join(d.path, e.Name()), Time: at, Size: object.Bytes(info.Size())})
		}
	}
	slices.SortStableFunc(files, func(a, b File) int { return b.Time.Compare(a.Time) })
	return files
}

// SaveScheduled saves a snapshot, and then deletes the oldest scheduled ones. It returns the path of
// the new file.
func (d *Dir) SaveScheduled(now time.Time, save func(io.Writer) error) (string, error) {
	path := filepath.Join(d.path, now.UTC().Format(scheduledName))
	if err := d.save(path, now, save); err != nil {
		return "", err
	}
	files := d.Scheduled(now)
	return path, remove(files[min(d.keep, len(files)):])
}

// SaveBeforeFormat saves the state at an index as the last one before a format. Such files are never
// deleted. It returns the path of the new file, or "" if the file exists already.
func (d *Dir) SaveBeforeFormat(format int, index uint64, now time.Time, save func(io.Writer) error) (string, error) {
	path := filepath.Join(d.path, fmt.Sprintf(upgradeName, format, index))
	if _, err := os.Stat(path); err == nil {
		return "", nil
	}
	return path, d.save(path, now, save)
}

// save writes a snapshot to a path, if necessary in the space of the oldest scheduled ones.
func (d *Dir) save(path string, now time.Time, save func(io.Writer) error) error {
	scratch := filepath.Join(d.path, scratchName)
	if err := errors.Join(os.RemoveAll(scratch), os.MkdirAll(scratch, 0o700)); err != nil { // a crash may have left files
		return err
	}
	defer os.RemoveAll(scratch)
	err := d.write(path, scratch, save)
	if full := new(noRoom); errors.As(err, &full) && d.makeRoom(full.need-full.free, now, scratch) {
		err = d.write(path, scratch, save)
	}
	return err
}

// noRoom is the error of a snapshot that would take some of the reserve.
type noRoom struct{ free, need object.Bytes }

func (e *noRoom) Error() string {
	return fmt.Sprintf("the disk has %s free, and a snapshot needs %s, including a reserve of %s for the Raft log", e.free.Human(), e.need.Human(), object.Bytes(Reserve).Human())
}

// write writes a snapshot, reads it back, and then gives it its name.
func (d *Dir) write(path, scratch string, save func(io.Writer) error) error {
	file, err := os.CreateTemp(scratch, "snapshot-*") // mode 0600
	if err != nil {
		return err
	}
	defer os.Remove(file.Name())
	defer file.Close()
	buffered := bufio.NewWriter(file)
	limited, disk := &limitedWriter{to: buffered, limit: math.MaxInt64}, d.Disk()
	if disk.Capacity > 0 {
		limited.limit = (disk.Free - Reserve) / 2 // the check makes a copy
	}
	if err := save(limited); err != nil {
		return err
	}
	if limited.size > limited.limit {
		return &noRoom{free: disk.Free, need: Reserve + 2*limited.size}
	}
	if err := errors.Join(buffered.Flush(), file.Sync(), file.Close()); err != nil {
		return err
	}
	if err := check(file.Name(), scratch); err != nil {
		return fmt.Errorf("the snapshot cannot be read back: %w", err)
	}
	if err := os.Rename(file.Name(), path); err != nil {
		return err
	}
	dir, err := os.Open(d.path)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

// makeRoom deletes the oldest scheduled snapshots if that frees the missing space, and reports whether
// it has. It keeps the newest one that is intact.
func (d *Dir) makeRoom(missing object.Bytes, now time.Time, scratch string) bool {
	files := d.Scheduled(now)
	first := len(files) // of those to delete
	for ; missing > 0 && first > 1; first-- {
		missing -= files[first-1].Size
	}
	intact := func(f File) bool { return check(f.Path, scratch) == nil }
	return missing <= 0 && slices.ContainsFunc(files[:first], intact) && remove(files[first:]) == nil
}

// check reads a file in the same way as a restore does.
func check(path, scratch string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	_, _, err = consensus.ReadBackup(file, scratch)
	return err
}

func remove(files []File) (err error) {
	for _, f := range files {
		err = errors.Join(err, os.Remove(f.Path))
	}
	return err
}

// limitedWriter counts all bytes, and discards those beyond its limit.
type limitedWriter struct {
	to          io.Writer
	limit, size object.Bytes
}

func (w *limitedWriter) Write(p []byte) (int, error) {
	if w.size += object.Bytes(len(p)); w.size > w.limit {
		return len(p), nil
	}
	return w.to.Write(p)
}
