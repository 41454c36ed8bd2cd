package main

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cmd/internal/image/builder/buildertest"
	"github.com/docker/go-units"
	"golang.org/x/sys/unix"
)

const (
	largeLayer   = 500_000_000
	contextFiles = 15_000
	contextFile  = 18_000 // bytes
	buildRounds  = 3
)

// builtApplication has no pods, because only the time before the rollout is measured.
const builtApplication = `berth { stack = "%[1]s" }

image "%[1]s" { context = "src" }

deployment "%[1]s" {
  replicas = 0

  pod {
    container "app" { image = image.%[1]s.ref }
  }
}
`

// timedBuilder is a script that records how long the command build takes. All other commands of the builder, such as
// the export, count as Berth's time.
const timedBuilder = `#!/bin/sh
[ "$1" = build ] || exec %[1]q "$@"
began=$(date +%%s%%N)
%[1]q "$@" || exit
printf %%sns $(($(date +%%s%%N) - began)) >"$0.time"
`

var uploadedSize = regexp.MustCompile(`Uploaded ([\d.]+) ?([KMG]?)\w* of`)

// buildBench measures image blocks.
type buildBench struct {
	*bed
	script string // see timedBuilder
}

// builds uses the builder that BERTH_BUILDER names, or else Buildah with a private store.
func builds(b *bed) error {
	program := cmp.Or(os.Getenv("BERTH_BUILDER"), "buildah")
	installed, err := exec.LookPath(program)
	if err != nil {
		return err
	}
	dir := filepath.Join(b.tmp, "builder")
	m := buildBench{b, filepath.Join(dir, program)}
	if err := createFile(m.script, strings.NewReader(fmt.Sprintf(timedBuilder, installed))); err != nil {
		return err
	}
	env, err := buildertest.Configure(dir, "overlay")
	if err != nil {
		return err
	}
	defer func() { _ = unix.Unmount(dir+"/root/overlay", unix.MNT_DETACH) }() // Buildah may have left it mounted.
	b.env = slices.Concat(env, b.env, []string{"PATH=" + dir + ":" + os.Getenv("PATH")})
	if err := m.largeImages(); err != nil {
		return err
	}
	return m.largeContext()
}

// project writes a configuration, and returns the directory of its context.
func (m buildBench) project(name, dockerfile string) (string, error) {
	dir := filepath.Join(m.tmp, name)
	return dir + "/src", errors.Join(
		createFile(dir+"/main.hcl", strings.NewReader(fmt.Sprintf(builtApplication, name))),
		createFile(dir+"/src/Dockerfile", strings.NewReader(dockerfile)),
	)
}

func (m buildBench) largeImages() error {
	src, err := m.project("copied", "FROM scratch\nCOPY large /\nCOPY text /\n")
	if err != nil {
		return err
	}
	if err := createFile(src+"/large", io.LimitReader(rand.Reader, largeLayer)); err != nil {
		return err
	}
	if err := m.smallChanges("500 MB in the context", src); err != nil {
		return err
	}
	base := exec.Command(m.script, "build", "--tag", "localhost/berth-bench:1", src)
	base.Env = m.env
	if out, err := base.CombinedOutput(); err != nil {
		return fmt.Errorf("cannot build the base image: %w\n%s", err, out)
	}
	if src, err = m.project("based", "FROM localhost/berth-bench:1\nCOPY text /\n"); err != nil {
		return err
	}
	return m.smallChanges("500 MB in the base image", src)
}

// smallChanges adds the medians of the releases after the first.
func (m buildBench) smallChanges(name, src string) error {
	if _, _, err := m.release(src); err != nil {
		return err
	}
	var seconds, kilobytes []float64
	for range buildRounds {
		added, uploaded, err := m.release(src)
		if err != nil {
			return err
		}
		seconds = append(seconds, added.Seconds())
		kilobytes = append(kilobytes, float64(uploaded)/1000)
	}
	m.figures = append(m.figures,
		Figure{Name: "small change, " + name + ": time added to the build", Value: middle(seconds), Unit: "s", Goal: 3},
		Figure{Name: "small change, " + name + ": upload", Value: middle(kilobytes), Unit: "kB", Goal: 100})
	return nil
}

// release edits a file and applies. It returns the time until the commit without that of the build, and the size of the upload.
func (m buildBench) release(src string) (added time.Duration, uploaded int64, err error) {
	if err := createFile(src+"/text", strings.NewReader(rand.Text())); err != nil {
		return 0, 0, err
	}
	unix.Sync() // Earlier writes must not delay this release.
	began := time.Now()
	out, err := m.command("-C", filepath.Dir(src), "apply", "--auto-approve").CombinedOutput()
	if err != nil {
		return 0, 0, fmt.Errorf("berth apply: %w\n%s", err, out)
	}
	var revisions list
	if err := m.list(&revisions, "revisions"); err != nil {
		return 0, 0, err
	}
	for _, r := range revisions.Items {
		added = max(added, r.Spec.Time.Sub(began))
	}
	size := uploadedSize.FindStringSubmatch(string(out))
	if size == nil || added == 0 {
		return 0, 0, fmt.Errorf("berth apply has not released a new image:\n%s", out)
	}
	if uploaded, err = units.RAMInBytes(size[1] + size[2]); err != nil {
		return 0, 0, err
	}
	recorded, err := os.ReadFile(m.script + ".time")
	if err != nil {
		return 0, 0, err
	}
	building, err := time.ParseDuration(string(recorded))
	return added - building, uploaded, err
}

// largeContext compares an empty plan with sha256sum.
func (m buildBench) largeContext() error {
	src, err := m.project("many", "FROM scratch\nCOPY text /\n")
	if err != nil {
		return err
	}
	for i := range contextFiles {
		if err := createFile(fmt.Sprintf("%s/%d/%d/%d.js", src, i/500, i/10, i), io.LimitReader(rand.Reader, contextFile)); err != nil {
			return err
		}
	}
	if _, _, err := m.release(src); err != nil {
		return err
	}
	var plans, sums []float64
	for range buildRounds {
		began := time.Now()
		if _, err := m.run("-C", filepath.Dir(src), "plan", "--detailed-exitcode"); err != nil {
			return err
		}
		plans = append(plans, time.Since(began).Seconds())
		began = time.Now()
		if err := exec.Command("find", src, "-type", "f", "-exec", "sha256sum", "{}", "+").Run(); err != nil {
			return fmt.Errorf("sha256sum: %w", err)
		}
		sums = append(sums, time.Since(began).Seconds())
	}
	m.figures = append(m.figures,
		Figure{Name: "plan with an unchanged context of 15,000 files", Value: middle(plans), Unit: "s"},
		Figure{Name: "that plan, relative to sha256sum", Value: middle(plans) / middle(sums), Unit: "×", Goal: 1.5})
	return m.longHistory(src)
}

func middle(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }

// createFile writes an executable file, and creates its directory.
func createFile(path string, content io.Reader) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o755)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, content)
	return errors.Join(err, f.Close())
}
