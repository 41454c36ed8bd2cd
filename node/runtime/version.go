package runtime

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/node/runtime/container"
)

// oldestContainerd is the oldest release series that passes the whole test suite;
// docs/decisions/026-containerd-releases.md says which are tested.
var oldestContainerd = release{1, 6}

// release is a release series of containerd, such as 1.7.
type release struct{ major, minor int }

func (r release) before(o release) bool {
	return r.major < o.major || r.major == o.major && r.minor < o.minor
}

func (r release) String() string { return fmt.Sprintf("%d.%d", r.major, r.minor) }

// parseRelease parses containerd's version, such as "v2.1.4", "1.6.20~ds1" or "1.7.35+unknown"; it
// returns false for a build without a number.
func parseRelease(version string) (release, bool) {
	major, rest, ok := strings.Cut(strings.TrimPrefix(strings.TrimSpace(version), "v"), ".")
	if !ok {
		return release{}, false
	}
	minor := rest
	if i := strings.IndexFunc(rest, func(c rune) bool { return c < '0' || c > '9' }); i >= 0 {
		minor = rest[:i]
	}
	a, err1 := strconv.Atoi(major)
	b, err2 := strconv.Atoi(minor)
	return release{a, b}, err1 == nil && err2 == nil
}

// checkKernel returns an error if the kernel lacks the system call that starts of containers need.
// It does not check the version, since distributions add the call to older kernels.
func checkKernel() error {
	process, err := unix.PidfdOpen(os.Getpid(), 0)
	if err != nil {
		return kernelLacks(err)
	}
	return unix.Close(process)
}

func kernelLacks(err error) error {
	if !errors.Is(err, unix.ENOSYS) {
		return &container.UnavailableError{Message: "this process may not call pidfd_open, which the node needs to watch processes", Err: err, Hint: "run the node outside of containers, or without a seccomp filter"}
	}
	return &container.UnavailableError{Message: "the kernel is too old: it lacks pidfd_open, which the node needs to watch processes", Err: err, Hint: "run the node on Linux 5.3 or newer"}
}

// checkVersion returns an error if containerd is too old.
func (r *Runtime) checkVersion(ctx context.Context) error {
	v, err := r.client.Version(ctx)
	if err != nil {
		return r.unavailable(err)
	}
	where := "at " + r.cfg.address()
	if r.daemon != nil {
		where = r.daemon.program()
	}
	if err := newEnough(v.Version, where); err != nil {
		return err
	}
	r.log.Info("containerd", "version", v.Version, "where", where)
	return nil
}

// CheckContainerd returns a *container.UnavailableError if the containerd at a path is too old.
func CheckContainerd(ctx context.Context, path string) error {
	out, err := exec.CommandContext(ctx, path, "--version").Output() // "containerd PACKAGE VERSION COMMIT"
	if words := strings.Fields(string(out)); err == nil && len(words) > 2 {
		return newEnough(words[2], path)
	}
	return err
}

// newEnough returns an error if the version is too old; builds without a number are accepted.
func newEnough(version, where string) error {
	if line, ok := parseRelease(version); !ok || !line.before(oldestContainerd) {
		return nil
	}
	return &container.UnavailableError{
		Message: fmt.Sprintf("containerd %s (%s) is too old: this node needs %s or newer", version, where, oldestContainerd),
		Hint:    "upgrade it, for example with: apt-get install containerd",
	}
}
