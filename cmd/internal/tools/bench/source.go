package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

const (
	historyCommits = 50_000
	sourceRounds   = 15
)

// longHistory compares the plans of a source change with and without a repository around a large context.
func (m buildBench) longHistory(src string) error {
	dir := filepath.Dir(src)
	git := func(input, script string) error {
		cmd := exec.Command("sh", "-ec", script)
		cmd.Dir, cmd.Stdin = dir, strings.NewReader(input)
		cmd.Env = append(os.Environ(), "GIT_CONFIG_GLOBAL="+os.DevNull)
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("git: %w\n%s", err, out)
		}
		return nil
	}
	var history strings.Builder
	for i := range historyCommits {
		fmt.Fprintf(&history, "commit refs/heads/main\ncommitter a <a@example.com> %d +0000\ndata 4\nEdit\nM 644 inline src/text\ndata 5\n%05d\n", 1_600_000_000+i, i)
	}
	if err := git(history.String(), `git init -q -b main; git config user.name a; git config user.email a@example.com
		git config gc.auto 0; git config core.looseCompression 0; git fast-import --quiet; git add -A; git commit -qm files`); err != nil {
		return err
	}
	if _, _, err := m.release(src); err != nil {
		return err
	}
	if err := git("", "for i in 1 2 3; do echo $i >src/text; git commit -qam edit; done; touch src/untracked"); err != nil {
		return err
	}
	plan := func(want string) (float64, error) {
		began := time.Now()
		out, err := m.command("-C", dir, "plan").CombinedOutput()
		if err != nil || !strings.Contains(string(out), want) {
			return 0, errors.Join(err, fmt.Errorf("the plan should show %q:\n%s", want, out))
		}
		return time.Since(began).Seconds(), nil
	}
	var ratios []float64
	for range sourceRounds {
		with, err := plan("adds 3 commits")
		if err := errors.Join(err, os.Rename(dir+"/.git", dir+"/hidden")); err != nil {
			return err
		}
		without, err := plan("git finds no commit")
		if err := errors.Join(err, os.Rename(dir+"/hidden", dir+"/.git")); err != nil {
			return err
		}
		ratios = append(ratios, with/without)
	}
	m.figures = append(m.figures, Figure{Name: "plan of a change with 50,000 commits, relative to no repository", Value: middle(ratios), Unit: "×", Goal: 1.2})
	return nil
}
