package lab

import (
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"strings"
)

// Command returns a command that runs a program of the machine as root in /root.
func (m *Machine) Command(args ...string) *exec.Cmd {
	cmd := m.script("run", args...)
	if !m.Running() {
		cmd.Err = fmt.Errorf("%s is off", m.Name)
	}
	return cmd
}

// Try runs a shell script for at most ten minutes, and returns its standard output without surrounding space. If the
// script fails, the error wraps an *exec.ExitError and contains all output.
func (m *Machine) Try(script string) (string, error) {
	var stderr strings.Builder
	cmd := m.Command("timeout", "--verbose", "10m", "sh", "-ec", script)
	cmd.Stderr = &stderr
	stdout, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s on %s: %w\n%s%s", script, m.Name, err, stdout, &stderr)
	}
	return strings.TrimSpace(string(stdout)), err
}

// Run is Try for a script that must succeed.
func (m *Machine) Run(script string) string {
	m.lab.t.Helper()
	out, err := m.Try(script)
	m.lab.check(err)
	return out
}

// Await repeats a script until it succeeds.
func (m *Machine) Await(script string) {
	m.lab.t.Helper()
	m.lab.Eventually("a script succeeds", func() error {
		_, err := m.Try(script)
		return err
	})
}

// Upload copies a file of the host to the machine, with its permissions. It can replace a running program.
func (m *Machine) Upload(source, path string) {
	m.lab.t.Helper()
	file, err := os.Open(source)
	m.lab.check(err)
	defer file.Close()
	info, err := file.Stat()
	m.lab.check(err)
	m.write(path, info.Mode().Perm(), file)
}

// UploadDirectory copies the contents of a directory of the host to the machine.
func (m *Machine) UploadDirectory(source, path string) {
	m.lab.t.Helper()
	archive, err := exec.Command("tar", "--create", "--directory", source, ".").Output()
	m.lab.check(err)
	cmd := m.Command("sh", "-ec", `mkdir -p "$0"; tar --extract --no-same-owner --directory "$0"`, path)
	cmd.Stdin = bytes.NewReader(archive)
	m.lab.must("writing "+path+" on "+m.Name, cmd)
}

// WriteFile writes a file on the machine, and creates its directory if necessary.
func (m *Machine) WriteFile(path, text string) {
	m.lab.t.Helper()
	m.write(path, 0o644, strings.NewReader(text))
}

func (m *Machine) write(path string, mode fs.FileMode, content io.Reader) {
	m.lab.t.Helper()
	cmd := m.Command("install", "-D", fmt.Sprintf("--mode=%o", mode), "/dev/stdin", path)
	cmd.Stdin = content
	m.lab.must("writing "+path+" on "+m.Name, cmd)
}
