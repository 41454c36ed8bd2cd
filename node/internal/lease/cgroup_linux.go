package lease

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

const cgroupRoot = "/sys/fs/cgroup"

// hierarchies returns the mount points of the control groups by which processes are tracked, killed and frozen.
func hierarchies() []string {
	var found []string
	for _, name := range []string{"", "unified", "systemd", "freezer", "pids"} {
		dir := filepath.Join(cgroupRoot, name)
		if _, err := os.Stat(filepath.Join(dir, "cgroup.procs")); err != nil {
			continue
		}
		if dir == cgroupRoot { // only version 2
			return []string{dir}
		}
		found = append(found, dir)
	}
	return found
}

// directories returns those of a control group and of the groups below it, in all hierarchies.
func directories(group string) []string {
	if filepath.Join("/", group) == "/" {
		return nil // the root group has all processes of the machine
	}
	var dirs []string
	for _, h := range hierarchies() {
		_ = filepath.WalkDir(filepath.Join(h, group), func(path string, d fs.DirEntry, err error) error {
			if err == nil && d.IsDir() {
				dirs = append(dirs, path)
			}
			return nil
		})
	}
	return dirs
}

// processes returns the processes in a control group.
func processes(group string) []int {
	var pids []int
	for _, dir := range directories(group) {
		list, _ := os.ReadFile(filepath.Join(dir, "cgroup.procs")) // the group may have been removed
		for field := range strings.FieldsSeq(string(list)) {
			if pid, err := strconv.Atoi(field); err == nil && pid > 0 {
				pids = append(pids, pid)
			}
		}
	}
	slices.Sort(pids)
	return slices.Compact(pids)
}

// kill kills the processes of a control group, and reports whether it had any. Without cgroup.kill, which needs
// version 2 and Linux 5.14, it can miss a new child, so callers repeat it.
func kill(group string) bool {
	pids := processes(group)
	if len(pids) == 0 {
		return false
	}
	setWherePresent(group, "cgroup.kill", "1")
	for _, pid := range pids {
		_ = unix.Kill(pid, unix.SIGKILL) // it may have ended
	}
	setWherePresent(group, "freezer.state", "THAWED") // in version 1, a frozen process does not die
	return true
}

// setWherePresent writes a control file in those directories of a group that have it.
func setWherePresent(group, file, value string) {
	for _, dir := range directories(group) {
		_ = os.WriteFile(filepath.Join(dir, file), []byte(value), 0) // the kernel does not create missing ones
	}
}

// join moves a process to a control group, which it creates if necessary.
func join(group string, pid int) error {
	all := hierarchies()
	if len(all) == 0 {
		return errors.New("no control groups are mounted at " + cgroupRoot)
	}
	for _, h := range all {
		dir := filepath.Join(h, group)
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(dir, "cgroup.procs"), []byte(strconv.Itoa(pid)), 0); err != nil {
			return err
		}
	}
	return nil
}

// removeGroup kills the processes of a control group and removes it.
func removeGroup(group string) error {
	for deadline := bootTime().Add(patience); ; sleepUntil(bootTime().Add(killPeriod)) {
		kill(group)
		var err error
		for _, dir := range slices.Backward(directories(group)) {
			err = errors.Join(err, os.Remove(dir))
		}
		if err == nil || bootTime() > deadline {
			return err
		}
	}
}
