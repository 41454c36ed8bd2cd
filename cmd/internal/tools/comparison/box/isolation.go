package box

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

var errOutside = errors.New("refusing to start a cluster outside the box, because it would change the host's kernel settings")

// kubeletSettings are the settings of the whole host that a kubelet writes.
var kubeletSettings = []string{
	"vm/overcommit_memory", "vm/panic_on_oom", "kernel/panic", "kernel/panic_on_oops",
	"kernel/keys/root_maxkeys", "kernel/keys/root_maxbytes",
}

// checkIsolation returns an error unless this process is in a box. It examines the mounts that protect the host,
// so no flag or environment variable can satisfy it.
func checkIsolation() error {
	var fs unix.Statfs_t
	for _, setting := range kubeletSettings {
		if err := unix.Statfs("/proc/sys/"+setting, &fs); err != nil || fs.Type == unix.PROC_SUPER_MAGIC {
			return fmt.Errorf("%w: %s is not a copy", errOutside, setting)
		}
	}
	for _, dir := range []string{"/proc/sys", "/sys"} {
		if err := unix.Statfs(dir, &fs); err != nil || fs.Flags&unix.ST_RDONLY == 0 {
			return fmt.Errorf("%w: %s is not read-only", errOutside, dir)
		}
	}
	if os.Getppid() != 1 {
		return fmt.Errorf("%w: box.sh has not started this process", errOutside)
	}
	return nil
}
