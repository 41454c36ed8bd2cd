//go:build linux || darwin

package commands

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/e2e"
	pages "github.com/berthdev/berth/cmd/internal/tools/manual"
	"github.com/berthdev/berth/cmd/internal/view/display"
)

// newcomer is a user with an empty home directory.
type newcomer struct {
	t    *testing.T
	home string
}

// newNewcomer returns a user in the directory hello, whose development cluster is deleted with the test.
func newNewcomer(t *testing.T) newcomer {
	t.Helper()
	u := newcomer{t, t.TempDir()}
	if err := os.Mkdir(filepath.Join(u.home, "hello"), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { u.types(0, "berth dev down") })
	return u
}

func (u newcomer) saves(name, text string) {
	u.t.Helper()
	if err := os.WriteFile(filepath.Join(u.home, "hello", name), []byte(text), 0o600); err != nil {
		u.t.Fatal(err)
	}
}

// types runs a line in a shell, and returns its output. TestMain has put berth on the PATH.
func (u newcomer) types(code int, line string) string {
	u.t.Helper()
	cmd := exec.Command("sh", "-c", line) //nolint:noctx // it also runs after the test has ended
	cmd.Dir = filepath.Join(u.home, "hello")
	cmd.Env = []string{"HOME=" + u.home, "PATH=" + os.Getenv("PATH"), "BERTH_DEV_DIR=" + filepath.Join(u.home, "dev")} // root may have a cluster of its own
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != code {
		u.t.Fatalf("%s: %v, want exit code %d:\n%s", line, err, code, out)
	}
	return string(out)
}

// inTerminal returns a line that runs a simple command with a terminal.
func inTerminal(command string) string {
	if runtime.GOOS == "darwin" {
		return "NO_COLOR=1 script -q /dev/null " + command
	}
	return "NO_COLOR=1 script -qec " + display.ShellWord(command) + " /dev/null"
}

// TestTutorial runs the console blocks of the tutorial on a simulated cluster, and compares their output.
func TestTutorial(t *testing.T) { runPage(t, "docs/tutorial.md") }

// TestIncidentGuide does the same with the guide for incidents.
func TestIncidentGuide(t *testing.T) { runPage(t, "docs/incidents.md") }

func runPage(t *testing.T, page string) {
	if testing.Short() {
		t.Skip("waits for rollouts in real time")
	}
	t.Parallel()
	steps, err := pages.ReadSteps(filepath.Join(e2e.Root, page))
	if err != nil {
		t.Fatal(err)
	}
	u, commands := newNewcomer(t), 0
	for _, step := range steps {
		if step.Command == "" {
			u.saves(step.Options["file"], step.Text)
			continue
		}
		commands++
		if step.Has("needs") {
			step.Command += " || true"
			step.Output = "Error: This cluster is simulated and runs no containers…"
		}
		if strings.HasPrefix(step.Command, "berth plan") { // readers see its folded form
			step.Command = inTerminal(step.Command)
		}
		out := strings.ReplaceAll(u.types(step.Exit, step.Command), "\r\n", "\n")
		if missing := pages.MissingLine(out, step.Output); missing != "" {
			t.Fatalf("%s:%d: the output of %s lacks\n%s\nIt is:\n%s", page, step.Line, step.Command, missing, out)
		}
	}
	if commands < 12 {
		t.Errorf("only %d commands were found", commands)
	}
}

func TestSimulatedClusterDrainsAndLosesNodes(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for a lost node in real time")
	}
	t.Parallel()
	u := newNewcomer(t)
	u.saves("main.hcl", `
job "migrate" {
  pod {
    container "c" { image = "app:1" }
  }
}
deployment "web" {
  depends_on = [job.migrate]
  replicas   = 3
  pod {
    container "c" { image = "app:1" }
  }
}`)
	for _, step := range []struct {
		code       int
		line, want string
	}{
		{1, "berth dev up --simulate --split a,b", "Error: A simulated cluster has no network"},
		{1, "mkdir -p mine/logs && berth dev up --simulate --dir mine", "Error: …"},
		{0, "test -d mine/logs && ! test -e mine/dev.json && rm -r mine", ""},
		{1, "berth dev up --simulate --name ../up", `Error: "../up" cannot be the name of a simulated cluster…`},
		{0, "berth dev up --simulate --name production-eu --masters 1 --node-timeout 15s", "Its masters are real, and its nodes are simulated: no container runs."},
		{1, "berth dev down --name other", "Nothing was changed.…"},
		{0, "berth apply --auto-approve", "Note: this cluster is simulated. No container runs…\nApply complete!…"},
		// As after a login, the certificates are not in the directory of the cluster.
		{0, `cp -r "$BERTH_DEV_DIR/m1/admin" "$HOME/login" && sed "s|$BERTH_DEV_DIR/m1/admin|$HOME/login|g" "$HOME/.berth/config" >"$HOME/other" &&
			grep -q /login/ "$HOME/other" && berth --config "$HOME/other" plan`, "Note: this cluster is simulated.…"},
		{cli.ExitCommand, "berth exec deployment/web -- sh", "Error: Node n1 is simulated and runs no containers, so there is no container to run a program in"},
		{0, "berth node drain n1", ""},
		{0, "berth dev stop n2 --kill", "n2 has lost power."},
		{0, `until [ "$(berth get pods | grep -c '^web.* 1/1 .* n3 ')" = 3 ]; do [ $((tries += 1)) -lt 2000 ] || exit 1; done`, ""},
		{0, "berth cert rotate-ca --force --auto-approve && berth dev start n2", ""},
		{0, `until berth describe node/n2 | grep -q 'has missed a rotation'; do [ $((again += 1)) -lt 500 ] || exit 1; done`, ""},
		{0, "berth dev up", "node n2 joins again, because its certificate is no longer accepted"},
		{0, "berth dev stop m1 && berth dev up && berth wait node/n2 && berth plan --detailed-exitcode", "No changes.…"},
		{0, "berth dev down && ! pgrep -f \"[d]ata $BERTH_DEV_DIR\" && ! ls $BERTH_DEV_DIR $HOME/.berth/config", "The cluster is deleted."},
	} {
		if out := u.types(step.code, step.line); pages.MissingLine(out, step.want) != "" {
			t.Fatalf("the output of %s lacks %q:\n%s", step.line, pages.MissingLine(out, step.want), out)
		}
	}
}
