package lab

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
)

// Bed has the directory, the environment and the processes of one measurement.
type Bed struct {
	dir      string
	env      []string
	cleanups []func() error
}

// Within calls do with a new bed. Afterwards it ends the bed's processes and removes its files.
func Within(do func(*Bed) error) (err error) {
	dir, err := os.MkdirTemp("", "berth-bench-")
	if err != nil {
		return err
	}
	// Only PATH is inherited, so that no proxy, credential or setting of the Go runtime reaches the programs.
	b := &Bed{dir: dir, env: []string{"PATH=" + os.Getenv("PATH"), "HOME=" + dir, "TMPDIR=" + dir, "NO_COLOR=1"}}
	b.Defer(func() error { return os.RemoveAll(dir) })
	defer func() {
		for _, cleanup := range slices.Backward(b.cleanups) {
			err = errors.Join(err, cleanup())
		}
	}()
	return do(b)
}

// Defer adds a function that runs at the end of the bed, before those that were added earlier.
func (b *Bed) Defer(cleanup func() error) { b.cleanups = append(b.cleanups, cleanup) }

// Setenv sets an environment variable for later commands.
func (b *Bed) Setenv(name, value string) { b.env = append(b.env, name+"="+value) }

// Path returns a path in the bed's directory.
func (b *Bed) Path(names ...string) string { return filepath.Join(b.dir, filepath.Join(names...)) }

// Write writes a file in the bed's directory, and creates its parents.
func (b *Bed) Write(name, text string) error {
	if err := os.MkdirAll(filepath.Dir(b.Path(name)), 0o755); err != nil {
		return err
	}
	return os.WriteFile(b.Path(name), []byte(text), 0o644)
}

var addresses atomic.Int32

// Address returns a loopback address that this process has not used yet. The network namespace has no other
// users, and the port is below those that the kernel assigns to connections.
func Address() string { return fmt.Sprint("127.0.0.1:", 10000+addresses.Add(1)) }

// Command returns a command that runs in the bed and is killed when ctx ends. It has its own process group,
// so that Ctrl-C reaches only the benchmark, which then ends everything in order.
func (b *Bed) Command(ctx context.Context, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir, cmd.Env = b.dir, slices.Clone(b.env)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	return cmd
}

// Result is the standard output and the cost of a command.
type Result struct {
	Output string
	Cost
}

// Run runs a program to its end. The error of a failed one includes the end of its output.
func (b *Bed) Run(ctx context.Context, program string, args ...string) (Result, error) {
	var stdout, stderr bytes.Buffer
	cmd := b.Command(ctx, program, args...)
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	began := time.Now()
	err := cmd.Run()
	r := Result{Output: stdout.String(), Cost: Cost{Wall: time.Since(began)}}
	if s := cmd.ProcessState; s != nil {
		r.CPU = s.UserTime() + s.SystemTime()
	}
	if err != nil {
		err = fmt.Errorf("%s %s: %w\n%s", filepath.Base(program), strings.Join(args, " "), err, tail(r.Output+stderr.String()))
	}
	return r, err
}

// tail returns the end of a program's output.
func tail(output string) string {
	return strings.ToValidUTF8(output[max(0, len(output)-1000):], "")
}
