package input

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// Privacy finds private files: those that git ignores, and those that only their owner can read.
type Privacy struct {
	ctx   context.Context
	tops  map[string]workTree // by directory
	names map[string]bool     // the private files, by the names that nodes have
}

// workTree is the directory at which git's rules for a file begin.
type workTree struct {
	dir        string
	repository bool // otherwise, it only has a .gitignore
}

// NewPrivacy returns a Privacy that knows no files yet.
func NewPrivacy(ctx context.Context) *Privacy {
	return &Privacy{ctx: ctx, tops: map[string]workTree{}, names: map[string]bool{}}
}

// Classify records which files of a project are private. names has the name of each by its path.
func (p *Privacy) Classify(project string, names map[string]string) {
	var paths []string
	for path := range names {
		paths = append(paths, path)
	}
	for _, path := range p.Filter(project, paths) {
		p.names[names[path]] = true
	}
}

// Has reports whether a node comes from a file that Classify has found to be private.
func (p *Privacy) Has(n *Node) bool { return n != nil && p.names[n.File] }

// Forget makes the file of a node count as public.
func (p *Privacy) Forget(n *Node) { delete(p.names, n.File) }

// Any reports whether Classify has found a private file.
func (p *Privacy) Any() bool { return len(p.names) > 0 }

// Filter returns the private ones among the files of a project. A link is private if it or its target is.
func (p *Privacy) Filter(project string, paths []string) []string {
	var private []string
	questions, asked := map[workTree][]string{}, map[string][]string{}
	for _, path := range paths {
		abs, _ := filepath.Abs(path)
		if info, err := os.Stat(abs); err != nil || !info.Mode().IsRegular() {
			continue
		} else if info.Mode().Perm()&0o044 == 0 || inClosedDirectory(project, abs) {
			private = append(private, path)
			continue
		}
		dir, _ := filepath.EvalSymlinks(filepath.Dir(abs))
		target, _ := filepath.EvalSymlinks(abs)
		for _, name := range slices.Compact([]string{filepath.Join(dir, filepath.Base(abs)), target}) {
			if top := p.workTree(filepath.Dir(name)); top.dir != "" {
				questions[top], asked[name] = append(questions[top], name), append(asked[name], path)
			}
		}
	}
	for top, names := range questions {
		ignored, err := p.ignored(top, names)
		if err != nil { // There are rules, and git cannot say what they allow.
			ignored = names
		}
		for _, name := range ignored {
			private = append(private, asked[name]...)
		}
	}
	return private
}

// inClosedDirectory reports whether only the owner can enter a directory between the project and the file.
func inClosedDirectory(project, path string) bool {
	for dir := filepath.Dir(path); project != "" && strings.HasPrefix(dir, project+string(filepath.Separator)); dir = filepath.Dir(dir) {
		if info, err := os.Stat(dir); err != nil || info.Mode().Perm()&0o011 == 0 {
			return true
		}
	}
	return false
}

// workTree returns the repository of a directory, or else the highest directory above it with a .gitignore.
func (p *Privacy) workTree(dir string) workTree {
	top, known := p.tops[dir]
	if known {
		return top
	}
	has := func(name string) bool { _, err := os.Stat(filepath.Join(dir, name)); return err == nil }
	if has(".git") {
		top = workTree{dir, true}
	} else if parent := filepath.Dir(dir); parent != dir {
		top = p.workTree(parent)
	}
	if top.dir == "" && has(".gitignore") {
		top.dir = dir
	}
	p.tops[dir] = top
	return top
}

// ignored asks git which files it ignores. Outside a repository, it uses an empty temporary one.
func (p *Privacy) ignored(top workTree, paths []string) ([]string, error) {
	args := []string{"-C", top.dir, "-c", "core.fsmonitor="}
	if !top.repository {
		empty, err := os.MkdirTemp("", "berth-convert")
		if err != nil {
			return nil, err
		}
		defer os.RemoveAll(empty)
		if err := p.git("init", "--bare", "--template=", empty).Run(); err != nil {
			return nil, err
		}
		args = append(args, "--git-dir", empty, "--work-tree", top.dir)
	}
	cmd := p.git(append(args, "check-ignore", "-z", "--stdin")...)
	cmd.Stdin = strings.NewReader(strings.Join(paths, "\x00") + "\x00")
	out, err := cmd.Output()
	if exit := new(exec.ExitError); errors.As(err, &exit) && exit.ExitCode() == 1 { // No file is ignored.
		return nil, nil
	}
	return strings.Split(string(out), "\x00"), err
}

// git returns a command without the variables by which a hook points to its own repository.
func (p *Privacy) git(args ...string) *exec.Cmd {
	cmd := exec.CommandContext(p.ctx, "git", args...)
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "GIT_") && !strings.HasPrefix(v, "GIT_CONFIG") })
	return cmd
}
