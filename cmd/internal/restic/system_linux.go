package restic

import (
	"fmt"
	"os"
	"os/exec"
	"syscall"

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

// written returns how many bytes a process has written, or zero if that is not known.
func written(pid int) int64 {
	process, err := procfs.NewProc(pid)
	if err != nil {
		return 0
	}
	io, _ := process.IO()
	return int64(io.WChar)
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
