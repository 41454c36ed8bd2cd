// Package testenv separates tests from the settings of the user who runs them: clusters, BERTH_* variables, registry
// logins, and the configuration of git and SSH. The tests keep the user's caches and the settings of the go command.
package testenv

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// marker is set in an isolated process. A test binary that starts itself again keeps the environment that its test chose.
const marker = "BERTH_TEST_HOME"

var (
	// personal matches the variables that select a user's settings. With SUDO_USER, Berth would log that user in.
	personal = regexp.MustCompile(`^(BERTH|GIT|SSH|SUDO|XDG|DOCKER|REGISTRY|CONTAINERS?|BUILDAH|BUILDX|RESTIC|RCLONE)_`)
	// kept matches the exceptions: parameters of tests, and what git needs to work on this machine.
	kept = regexp.MustCompile(`^(BERTH_TEST_|BERTH_DISPOSABLE_MACHINE$|GIT_EXEC_PATH$|GIT_SSL_CA)`)
)

// Run runs the tests of a package with a temporary home directory and without the user's variables, and returns their exit
// code. Call it from TestMain.
func Run(m *testing.M) int {
	if os.Getenv(marker) != "" {
		return m.Run()
	}
	home, err := os.MkdirTemp("", "berth-home-")
	if err == nil {
		defer os.RemoveAll(home)
		err = isolate(home)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "cannot create a home directory for the tests:", err)
		return 1
	}
	return m.Run()
}

func isolate(home string) error {
	variables := map[string]string{
		marker:             home,
		"HOME":             home,
		"USERPROFILE":      home,
		"BERTH_SSH_CONFIG": os.DevNull, // ssh takes the home directory from the user database, and ignores HOME.
	}
	maps.Copy(variables, caches())
	for _, assignment := range os.Environ() {
		name, _, _ := strings.Cut(assignment, "=")
		if !personal.MatchString(name) || kept.MatchString(name) {
			continue
		}
		if err := os.Unsetenv(name); err != nil {
			return err
		}
	}
	for name, value := range variables {
		if err := os.Setenv(name, value); err != nil {
			return err
		}
	}
	return furnish(home)
}

// caches returns the variables that keep the caches and the go command's settings where they are when HOME changes.
func caches() map[string]string {
	variables := map[string]string{}
	if out, err := exec.Command("go", "env", "-json", "GOENV", "GOPATH", "GOCACHE").Output(); err == nil {
		_ = json.Unmarshal(out, &variables) // Without a working go command, no test needs its caches.
	}
	if dir, err := os.UserCacheDir(); err == nil {
		variables["XDG_CACHE_HOME"] = dir
	}
	return variables
}

// furnish writes the files of the temporary home directory.
func furnish(home string) error {
	files := map[string]string{
		// Root may run the tests in another user's checkout.
		".gitconfig": "[safe]\n\tdirectory = *\n",
		// The go command would otherwise start a process that writes here after the directory has been removed.
		".config/go/telemetry/mode": "off\n",
	}
	for name, text := range files {
		path := filepath.Join(home, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			return err
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			return err
		}
	}
	return nil
}
