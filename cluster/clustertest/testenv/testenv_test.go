package testenv

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestMain(m *testing.M) { os.Exit(Run(m)) }

// TestPersonalSettingsAreHidden runs itself as a user with personal settings, and asks git and go what they see.
func TestPersonalSettingsAreHidden(t *testing.T) {
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("git is not installed")
	}
	if home := os.Getenv("BERTH_TEST_USER"); home != "" {
		checkIsolation(t, home)
		return
	}
	home := t.TempDir()
	if err := furnish(home); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(home, ".gitconfig"), []byte("[user]\nname = decoy\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	child := exec.Command(os.Args[0], "-test.run", "^"+t.Name()+"$")
	child.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + home, "BERTH_TEST_USER=" + home}
	for _, name := range strings.Fields(`BERTH_CONFIG BERTH_ADDR BERTH_VAR_name BERTH_SSH_CONFIG SUDO_USER SSH_AUTH_SOCK
		GIT_DIR GIT_SSH_COMMAND DOCKER_CONFIG DOCKER_HOST REGISTRY_AUTH_FILE XDG_RUNTIME_DIR`) {
		child.Env = append(child.Env, name+"=decoy")
	}
	if out, err := child.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

func checkIsolation(t *testing.T, home string) {
	for _, assignment := range os.Environ() {
		if strings.HasSuffix(assignment, "=decoy") {
			t.Errorf("the tests see %s", assignment)
		}
	}
	if out, err := exec.Command("git", "config", "--global", "--list").Output(); err != nil || strings.Contains(string(out), "decoy") {
		t.Errorf("git has these settings (%v):\n%s", err, out)
	}
	for _, cache := range []string{"GOCACHE", "GOMODCACHE"} {
		if out, err := exec.Command("go", "env", cache).Output(); err != nil || !strings.HasPrefix(string(out), home) {
			t.Errorf("%s is %s, want the user's cache below %s (%v)", cache, out, home, err)
		}
	}
}
