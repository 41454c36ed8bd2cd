// Package e2e has what the tests of the whole program share: the path of the repository, and two
// ways to run berth, in the process of the test and as a process of its own. The tests are in the
// packages below it, so that the Makefile can select them by path. They import the program through
// this package, so Go's test cache notices when it changes.
package e2e

import (
	"context"
	"flag"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/berthdev/berth/cluster/clustertest/testenv"
	"github.com/berthdev/berth/cmd/internal/cli/root"
	"github.com/berthdev/berth/cmd/internal/version"
)

// Root is the top directory of the repository, relative to a package below this one.
const Root = "../../../.."

// Patience is how long a test waits for a condition. It only ends a hang, so it is generous.
const Patience = 2 * time.Minute

// PollPause returns the time until the next check of a condition for which a test has been waiting since began. It grows,
// because most checks run a program, and tests that wait would otherwise take the CPU from those that work.
func PollPause(began time.Time) time.Duration {
	return min(200*time.Millisecond+time.Since(began)/10, time.Second)
}

// Alone reports whether a drill has the machine to itself. Only then does it check limits on seconds, because other
// drills slow it down. Its checks of rows, requests and states always apply.
func Alone() bool { return os.Getenv("DRILL_SHARES_MACHINE") == "" }

// Releases are the commits of the released formats, beginning with format 1.
var Releases = func() (commits []string) {
	for _, r := range version.Releases {
		if r.Format > len(commits) {
			commits = append(commits, r.Commit)
		}
	}
	return commits
}()

// Main runs the tests of a package with the test binary on the PATH as berth. When the binary is
// started under that name, Main runs the program instead.
func Main(m *testing.M) {
	testscript.Main(isolated{m}, map[string]func(){"berth": root.Main})
}

// isolated runs tests without the settings of the user. A command reads some of them from the process, even if it runs
// with an Env.
type isolated struct{ *testing.M }

// Run implements testscript.TestingM.
func (m isolated) Run() int {
	skipDrills()
	return testenv.Run(m.M)
}

// skipDrills leaves out the tests whose names end in Drill, unless the pattern of -run contains that word.
func skipDrills() {
	flag.Parse()
	if strings.Contains(flag.Lookup("test.run").Value.String(), "Drill") {
		return
	}
	skip := flag.Lookup("test.skip").Value
	_ = skip.Set(strings.TrimSuffix("Drill$|"+skip.String(), "|")) // The flag accepts any string.
}

// DependOn makes Go's test cache notice changes below directories that only other processes read.
func DependOn(t testing.TB, dirs ...string) {
	t.Helper()
	for _, dir := range dirs {
		// The cache records the size and time of each entry of the directories that a test opens.
		if err := filepath.WalkDir(dir, func(_ string, _ fs.DirEntry, err error) error { return err }); err != nil {
			t.Fatal(err)
		}
	}
}

// Result is what a command has printed, and its exit code.
type Result struct {
	Stdout, Stderr string
	Code           int
}

// Output returns standard output followed by standard error.
func (r Result) Output() string { return r.Stdout + r.Stderr }

// Env is the whole environment of a command.
type Env map[string]string

// Get returns the value of a variable, like os.Getenv.
func (e Env) Get(name string) string { return e[name] }

// Run runs a command in this process, with an empty standard input.
func Run(ctx context.Context, env Env, args ...string) Result {
	var stdout, stderr strings.Builder
	code := root.Run(ctx, args, strings.NewReader(""), &stdout, &stderr, env.Get)
	return Result{stdout.String(), stderr.String(), code}
}
