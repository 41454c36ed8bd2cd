package storage

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/cluster/object"
)

// loopFiles stores each volume in a file with an ext4 file system of its own, so that it cannot
// exceed its size. The disk space is allocated from the start, so that other volumes cannot use it.
// The data is a directory in it, beside lost+found.
type loopFiles struct {
	directories
	mounts string
}

// smallestFile is the smallest useful size of such a file.
const smallestFile = 8 << 20

func (d loopFiles) point(v *object.VolumeSource) string { return filepath.Join(d.mounts, v.ID) }

// file returns the path of a volume's file.
func (d loopFiles) file(v *object.VolumeSource) string { return d.directories.place(v).data + ".ext4" }

func (d loopFiles) place(v *object.VolumeSource) place {
	return place{data: filepath.Join(d.point(v), "data"), snapshots: d.directories.place(v).snapshots, fixed: true}
}

func (d loopFiles) attach(ctx context.Context, v *object.VolumeSource, size object.Bytes, create bool) (place, error) {
	p := d.place(v)
	if _, err := d.base(v.Path); err != nil {
		return p, err
	}
	is, err := os.Stat(d.file(v))
	switch {
	case errors.Is(err, fs.ErrNotExist) && (!create || size == 0):
		return p, &missingError{d.file(v)}
	case errors.Is(err, fs.ErrNotExist):
		err = makeFileSystem(ctx, d.file(v), size)
	case err == nil && is.Size() < int64(size):
		_ = reserve(d.file(v), int64(size)) // the pod starts with the size that it has; grow reports the error
	}
	if err != nil {
		return p, err
	}
	if err := d.fill(ctx, v); err != nil && !errors.Is(err, errMounted) {
		return p, err
	}
	if err := mountFile(d.file(v), d.point(v)); err != nil {
		return p, err
	}
	return p, p.begin(true) // its creation may have been interrupted before this
}

// makeFileSystem creates a file of a size with an empty file system in it.
func makeFileSystem(ctx context.Context, file string, size object.Bytes) error {
	if size < smallestFile {
		return object.Errorf(object.CodeInvalid, object.Ref{}, "a volume of %s is too small for a file system of its own; use at least %s, or a class without enforce", size.Human(), object.Bytes(smallestFile).Human())
	}
	made := file + ".new"
	if err := os.Remove(made); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	f, err := os.OpenFile(made, os.O_CREATE|os.O_EXCL|os.O_RDWR, 0o600)
	if err != nil {
		return err
	}
	f.Close()
	err = reserve(made, int64(size))
	if err == nil {
		// No space is reserved for root, and all initialization is done now.
		err = e2fsprogs(ctx, "mkfs.ext4", "-q", "-F", "-m", "0", "-E", "nodiscard,lazy_itable_init=0,lazy_journal_init=0", made)
	}
	if err == nil {
		err = syncFile(made)
	}
	if err != nil {
		return errors.Join(err, os.Remove(made))
	}
	return os.Rename(made, file)
}

// reserve creates a file of a size with all its disk space allocated.
func reserve(file string, size int64) error {
	f, err := os.OpenFile(file, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	is, err := f.Stat()
	if err != nil {
		return err
	}
	if err := requireRoom(filepath.Dir(file), object.Bytes(size-is.Size())); err != nil {
		return err
	}
	err = unix.Fallocate(int(f.Fd()), 0, 0, size)
	if errors.Is(err, unix.EOPNOTSUPP) { // then the space is allocated when it is written
		err = f.Truncate(size)
	}
	if err != nil {
		// The kernel keeps what it has allocated so far.
		return errors.Join(fmt.Errorf("%s for %s: %w", object.Bytes(size).Human(), file, err), f.Truncate(is.Size()))
	}
	return nil
}

// e2fsprogs runs a program of that package.
func e2fsprogs(ctx context.Context, program string, args ...string) error {
	path, err := exec.LookPath(program)
	if err != nil {
		return fmt.Errorf("%s is not installed on this node, which needs it to enforce the size of a volume; install e2fsprogs", program)
	}
	out, err := exec.CommandContext(ctx, path, args...).CombinedOutput()
	var exit *exec.ExitError
	if program == "e2fsck" && errors.As(err, &exit) && exit.ExitCode() == 1 {
		return nil // it has repaired something
	}
	if err != nil {
		return fmt.Errorf("%s %s: %w: %s", program, args[len(args)-1], err, outputLine(program, out))
	}
	return nil
}

// errMounted means that a volume has to be unmounted to grow, because the kernel or the rights of
// this process do not allow growing it while it is in use.
var errMounted = errors.New("it cannot grow while it is mounted, but will when its pod starts again")

// outputLine returns the output of a program as one line, without its version.
func outputLine(program string, out []byte) string {
	lines := strings.Split(strings.TrimSpace(string(out)), "\n")
	return strings.Join(slices.DeleteFunc(lines, func(l string) bool { return l == "" || strings.HasPrefix(l, program+" 1.") }), "; ")
}

// fill extends the file system of a volume to the size of its file.
func (d loopFiles) fill(ctx context.Context, v *object.VolumeSource) error {
	is, err := os.Stat(d.file(v))
	if err != nil {
		return err
	}
	has, err := readSuperblock(d.file(v))
	if err != nil || has.size >= is.Size() {
		return err
	}
	loop, err := boundLoop(d.file(v))
	if err != nil {
		return err
	}
	if loop == nil { // not mounted anywhere
		if err := e2fsprogs(ctx, "e2fsck", "-f", "-p", d.file(v)); err != nil {
			return err
		}
		return e2fsprogs(ctx, "resize2fs", d.file(v))
	}
	defer loop.Close()
	if err := unix.IoctlSetInt(int(loop.Fd()), unix.LOOP_SET_CAPACITY, 0); err != nil {
		return fmt.Errorf("%s cannot use the new size of %s: %w", loop.Name(), d.file(v), err)
	}
	if err := e2fsprogs(ctx, "resize2fs", loop.Name()); err != nil {
		return fmt.Errorf("%w: %w", errMounted, err)
	}
	return nil
}

func (d loopFiles) attached(v *object.VolumeSource) (place, bool) {
	device, err := mountedAt(d.point(v))
	return d.place(v), err == nil && device != ""
}

func (d loopFiles) detach(v *object.VolumeSource) error { return unmount(d.point(v)) }

// grow extends the file, and the file system if it is mounted; otherwise attach does the latter.
func (d loopFiles) grow(ctx context.Context, v *object.VolumeSource, size object.Bytes) error {
	is, err := os.Stat(d.file(v))
	if errors.Is(err, fs.ErrNotExist) {
		return nil // attach will create it with that size
	}
	if err != nil {
		return err
	}
	if is.Size() < int64(size) {
		if err := reserve(d.file(v), int64(size)); err != nil {
			return err
		}
	}
	return d.fill(ctx, v)
}

// measure includes the overhead of the file system: a volume is full when nothing more can be
// written.
func (d loopFiles) measure(_ context.Context, v *object.VolumeSource, _ stepFunc) (usage, error) {
	is, err := os.Stat(d.file(v))
	if errors.Is(err, fs.ErrNotExist) {
		return usage{}, nil
	}
	if err != nil {
		return usage{}, err
	}
	out := usage{written: is.ModTime(), onDisk: blocks(is), size: object.Bytes(is.Size())}
	if _, ok := d.attached(v); ok {
		var s unix.Statfs_t
		if err := unix.Statfs(d.point(v), &s); err != nil {
			return usage{}, err
		}
		out.used = object.Bytes(is.Size() - int64(s.Bavail)*s.Bsize)
		out.inodePercent = object.DiskUsage{Inodes: int64(s.Files), FreeInodes: int64(s.Ffree)}.InodePercent()
		return out, nil
	}
	has, err := readSuperblock(d.file(v))
	out.used = object.Bytes(is.Size() - has.free)
	return out, err
}

func (d loopFiles) purge(_ context.Context, v *object.VolumeSource, step stepFunc) error {
	if err := d.detach(v); err != nil {
		return err
	}
	for _, file := range []string{d.file(v), d.file(v) + ".new"} {
		if err := os.Remove(file); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return removeTree(d.place(v).snapshots, step)
}

// mountFile mounts the file system in a file unless the mount point is in use. The loop device is
// freed with its last mount.
func mountFile(file, point string) error {
	if device, err := mountedAt(point); err != nil || device != "" {
		return err
	}
	if err := os.MkdirAll(point, 0o700); err != nil {
		return err
	}
	loop, err := loopOf(file)
	if err != nil {
		return err
	}
	defer loop.Close()
	err = unix.Mount(loop.Name(), point, "ext4", 0, "")
	if errors.Is(err, unix.EUCLEAN) || errors.Is(err, unix.EBADMSG) || errors.Is(err, unix.EINVAL) {
		return fmt.Errorf("the file system in %s is damaged (%w); repair it with e2fsck, or restore a snapshot", file, err)
	}
	if err != nil {
		return fmt.Errorf("cannot mount %s: %w", file, err)
	}
	return nil
}

// openLoop opens a loop device such as "loop8". It creates a missing device node, because the /dev of
// a container has only those that existed when the container started.
func openLoop(name string) (*os.File, error) {
	path := filepath.Join("/dev", name)
	if loop, err := os.OpenFile(path, os.O_RDWR, 0); !errors.Is(err, fs.ErrNotExist) {
		return loop, err
	}
	numbers, err := os.ReadFile(filepath.Join("/sys/block", name, "dev"))
	if err != nil {
		return nil, err
	}
	var major, minor uint32
	if _, err := fmt.Sscanf(string(numbers), "%d:%d", &major, &minor); err != nil {
		return nil, fmt.Errorf("cannot read the device number of %s: %w", name, err)
	}
	err = unix.Mknod(path, unix.S_IFBLK|0o600, int(unix.Mkdev(major, minor)))
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, fmt.Errorf("cannot create the device node %s: %w", path, err)
	}
	return os.OpenFile(path, os.O_RDWR, 0)
}

// boundLoop returns the open loop device of a file, or nil if it has none. A container may still
// use that of an earlier mount.
func boundLoop(file string) (*os.File, error) {
	var is unix.Stat_t
	if err := unix.Stat(file, &is); err != nil {
		return nil, err
	}
	bound, err := filepath.Glob("/sys/block/loop*/loop")
	if err != nil {
		return nil, err
	}
	for _, b := range bound {
		loop, err := openLoop(filepath.Base(filepath.Dir(b)))
		freed := errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ENXIO)
		foreign := errors.Is(err, fs.ErrPermission) // a container may be limited to some of the devices
		if freed || foreign {
			continue
		}
		if err != nil {
			return nil, err
		}
		if has, err := unix.IoctlLoopGetStatus64(int(loop.Fd())); err == nil && has.Device == is.Dev && has.Inode == is.Ino {
			return loop, nil
		}
		loop.Close()
	}
	return nil, nil
}

// loopOf returns the open loop device of a file. There must never be a second one: two mounted file
// systems on one file destroy each other's data.
func loopOf(file string) (*os.File, error) {
	if loop, err := boundLoop(file); err != nil || loop != nil {
		return loop, err
	}
	f, err := os.OpenFile(file, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	control, err := os.OpenFile("/dev/loop-control", os.O_RDWR, 0)
	if err != nil {
		return nil, fmt.Errorf("this node has no loop devices, which it needs to enforce the size of a volume; load the kernel module loop, or use a class without enforce: %w", err)
	}
	defer control.Close()
	for range 100 { // other programs may take the free device first
		number, err := unix.IoctlRetInt(int(control.Fd()), unix.LOOP_CTL_GET_FREE)
		if err != nil {
			return nil, fmt.Errorf("no loop device is free: %w", err)
		}
		loop, err := openLoop("loop" + strconv.Itoa(number))
		if err != nil {
			return nil, err
		}
		err = unix.IoctlLoopConfigure(int(loop.Fd()), &unix.LoopConfig{Fd: uint32(f.Fd()), Info: unix.LoopInfo64{Flags: unix.LO_FLAGS_AUTOCLEAR}})
		if err == nil {
			return loop, nil
		}
		loop.Close()
		if !errors.Is(err, unix.EBUSY) {
			return nil, fmt.Errorf("%s for %s: %w", loop.Name(), file, err)
		}
	}
	return nil, fmt.Errorf("no loop device for %s: other programs have taken each free one", file)
}

func syncFile(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	return f.Sync()
}
