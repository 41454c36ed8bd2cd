package restic

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"syscall"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// confine makes the process die with its parent, and gives it a process group of its own.
func confine(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
}

// deprioritize lets pods and daemons go first for processors, disks and memory. The priority is not the lowest,
// because a stopped pod may be waiting for the process. A backup also works if these calls fail.
func deprioritize(pid int) {
	const niceness, processGroup, lowestBestEffort = 5, 2, 2<<13 | 7 // see ioprio_set(2)
	_ = unix.Setpriority(unix.PRIO_PGRP, pid, niceness)
	_, _, _ = unix.Syscall(unix.SYS_IOPRIO_SET, processGroup, uintptr(pid), lowestBestEffort)
	_ = os.WriteFile(fmt.Sprintf("/proc/%d/oom_score_adj", pid), []byte("500"), 0)
}

// transferred returns how many bytes a process has read and written, on disks and on the network.
func transferred(pid int) (read, written int64, known bool) {
	process, err := procfs.NewProc(pid)
	if err != nil {
		return 0, 0, false
	}
	io, err := process.IO()
	return int64(io.RChar), int64(io.WChar), err == nil
}

// mayBeRestic returns false if no process has the ID, or if it runs another program.
func mayBeRestic(pid int) bool {
	name, err := os.ReadFile(fmt.Sprintf("/proc/%d/comm", pid))
	if err != nil {
		return !errors.Is(err, fs.ErrNotExist)
	}
	return bytes.HasPrefix(name, []byte("restic"))
}

// syncFileSystem writes the file system of a directory to its disk.
func syncFileSystem(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer f.Close()
	return os.NewSyscallError("syncfs", unix.Syncfs(int(f.Fd())))
}

// allocationOf returns the bytes that a file occupies on its disk.
func allocationOf(info fs.FileInfo) (allocated int64, id fileID) {
	s := info.Sys().(*syscall.Stat_t)
	if s.Nlink > 1 {
		id = fileID{s.Dev, s.Ino}
	}
	return s.Blocks * 512, id
}

// spareRoom returns how much can be written to a directory for a while without putting its disk under pressure.
func spareRoom(dir string) object.Bytes {
	var s unix.Statfs_t
	if unix.Statfs(dir, &s) != nil {
		return 0
	}
	block := object.Bytes(s.Bsize)
	return spareOf(object.Bytes(s.Bavail)*block, object.Bytes(s.Blocks)*block)
}

// spareOf returns half of what is free beyond a reserve. The reserve is a fifth of the disk, but at most 20 GiB, which is
// also where images of old releases begin to give way.
func spareOf(free, capacity object.Bytes) object.Bytes {
	reserve := min(capacity/5, 20<<30)
	return max(0, free-reserve) / 2
}

// changeTime returns when a file was last created, renamed or changed.
func changeTime(info fs.FileInfo) time.Time {
	return time.Unix(info.Sys().(*syscall.Stat_t).Ctim.Unix())
}
