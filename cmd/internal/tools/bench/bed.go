package main

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"time"
)

// place has the name and address ranges of the development clusters, for machines on which the
// defaults are in use.
type place struct{ name, subnet, pods, services string }

// bed is the environment for measuring the command line: a directory, environment variables, and a
// cluster while one is needed.
type bed struct {
	berth, tmp string
	at         place
	env        []string
	figures    []Figure
}

// step is a command line with the limit for its duration in seconds.
type step struct {
	name string
	goal float64
	args []string
}

// parts are the measurements of the command line, each in a new cluster.
var parts = []struct {
	name  string
	nodes int // noCluster if it needs none
	run   func(*bed) error
}{{"literals", 0, literals}, {"modules", 0, modules}, {"stacks", 0, stacks}, {"revert", 3, revert}, {"backup", 1, backups}, {"backup-requests", 1, backupRequests}, {"builds", 2, builds}, {"convert", noCluster, conversions}}

const noCluster = -1

// commandLine runs the measurements of the command line: all parts, or one.
func commandLine(berth, only string, at place) (figures []Figure, err error) {
	berth, err = filepath.Abs(berth)
	if err != nil {
		return nil, err
	}
	tmp, err := os.MkdirTemp("", "berth-bench-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(tmp)
	b := &bed{berth: berth, tmp: tmp, at: at, env: append(os.Environ(),
		"BERTH_CONFIG="+filepath.Join(tmp, "config"), "XDG_CACHE_HOME="+filepath.Join(tmp, "cache"), "HOME="+tmp, "NO_COLOR=1", "BERTH_PIN_IMAGES=cluster")}
	for _, part := range parts {
		if only != "" && only != part.name {
			continue
		}
		if err := b.within(part.nodes, part.run); err != nil {
			return nil, err
		}
	}
	return b.figures, nil
}

// within calls do with a new cluster of three masters.
func (b *bed) within(nodes int, do func(*bed) error) (err error) {
	if nodes == noCluster {
		return do(b)
	}
	dev := []string{"dev", "--dir", filepath.Join(b.tmp, "dev"), "--name", b.at.name}
	up := slices.Concat(dev, []string{"up", "--masters", "3", "--nodes", fmt.Sprint(nodes), "--resolv-conf", "/dev/null",
		"--subnet", b.at.subnet, "--pods", b.at.pods, "--services", b.at.services})
	defer func() {
		if _, downErr := b.run(append(dev, "down")...); err == nil {
			err = downErr
		}
	}()
	if _, err := b.run(up...); err != nil {
		return err
	}
	return do(b)
}

// command returns the command for running the binary with these arguments.
func (b *bed) command(args ...string) *exec.Cmd {
	cmd := exec.Command(b.berth, args...)
	cmd.Env = b.env
	return cmd
}

// run returns the output of a command; for a failed one, the error includes the output.
func (b *bed) run(args ...string) ([]byte, error) {
	cmd := b.command(args...)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return out, fmt.Errorf("berth %v: %w\n%s", args, err, stderr.Bytes())
	}
	return out, nil
}

// measure adds the duration of a step and its memory in megabytes.
func (b *bed) measure(s step, memory float64) error {
	cmd := b.command(s.args...)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	began := time.Now()
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("berth %v: %w\n%s", s.args, err, stderr.Bytes())
	}
	took := time.Since(began)
	b.figures = append(b.figures, Figure{Name: s.name, Value: took.Seconds(), Unit: "s", Goal: s.goal})
	if u, ok := cmd.ProcessState.SysUsage().(*syscall.Rusage); ok {
		b.figures = append(b.figures, Figure{Name: s.name + ", memory", Value: float64(u.Maxrss) / 1024, Unit: "MB", Goal: memory})
	}
	return nil
}
