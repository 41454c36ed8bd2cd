package lab

import (
	"crypto/sha256"
	_ "embed"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"golang.org/x/sys/unix"
)

//go:embed system.sh
var systemScript string

var suites = map[int]string{12: "bookworm", 13: "trixie"}

// system returns the root directory of a Debian release. It builds it unless the cache has one from the same script.
func (l *Lab) system(release int, packages string) string {
	l.t.Helper()
	suite, ok := suites[release]
	if !ok {
		l.t.Fatalf("a lab cannot run Debian %d; choose 12 or 13", release)
	}
	cache, err := os.UserCacheDir()
	l.check(err)
	dir := filepath.Join(cache, "berth", "lab", fmt.Sprintf("%s-%.4x", suite, sha256.Sum256([]byte(systemScript+packages))))
	l.check(os.MkdirAll(filepath.Dir(dir), 0o700))

	lock, err := os.Create(dir + ".lock")
	l.check(err)
	defer lock.Close()
	l.check(unix.Flock(int(lock.Fd()), unix.LOCK_EX))
	if _, err := os.Stat(dir); err == nil {
		return dir
	}
	l.require("mmdebstrap")
	l.t.Logf("Building Debian %d in %s.", release, dir)
	build := exec.Command("unshare", "--mount", "sh", "-c", systemScript, "system.sh", suite, dir, packages)
	build.ExtraFiles = []*os.File{lock} // the build keeps the lock if the test is killed
	l.must("building the root directory", build)
	return dir
}
