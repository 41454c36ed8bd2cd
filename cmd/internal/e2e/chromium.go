package e2e

import (
	"os/exec"
	"testing"
)

// Chromium returns the path of the browser, or skips the test.
func Chromium(t testing.TB) string {
	for _, name := range []string{"chromium", "chromium-browser", "google-chrome"} {
		if program, err := exec.LookPath(name); err == nil {
			return program
		}
	}
	t.Skip("there is no chromium in PATH; make browser installs it")
	return ""
}
