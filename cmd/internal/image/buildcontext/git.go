package buildcontext

import (
	"context"
	"os/exec"
	"strings"
)

// gitFiles returns the records of git ls-files in a directory. There are none without git or outside a checkout.
func gitFiles(ctx context.Context, dir string, args ...string) []string {
	// A context can contain a repository whose configuration names a program as its file monitor.
	args = append([]string{"-C", dir, "-c", "core.fsmonitor=false", "ls-files", "-z"}, args...)
	out, err := exec.CommandContext(ctx, "git", args...).Output()
	if err != nil {
		return nil
	}
	return strings.FieldsFunc(string(out), func(r rune) bool { return r == 0 })
}

// These are modes in git's index.
const (
	gitExecutable = "100755"
	gitLink       = "120000"
)

// gitModes returns the modes of the tracked files by path.
func gitModes(ctx context.Context, dir string) map[string]string {
	modes := map[string]string{}
	for _, record := range gitFiles(ctx, dir, "--stage", "--recurse-submodules") {
		_, name, _ := strings.Cut(record, "\t")
		modes[name], _, _ = strings.Cut(record, " ")
	}
	return modes
}

// takeModesFromGit marks the files that git's index has as executable, for file systems without that permission.
func (t *tree) takeModesFromGit() {
	modes := gitModes(context.Background(), t.dir)
	for _, e := range t.entries {
		if e.isFile() && modes[e.path] == gitExecutable {
			e.kind = executable
		}
	}
}

// ignoredByGit returns the files and directories of the source that git ignores.
func (s *Source) ignoredByGit(ctx context.Context) []string {
	ignored := map[string]bool{}
	for _, name := range gitFiles(ctx, s.dir, "--others", "--ignored", "--exclude-standard", "--directory") {
		ignored[name] = true
	}
	var found []string
	for _, e := range s.entries {
		name := e.path
		if e.kind == directory {
			name += "/"
		}
		if ignored[name] {
			found = append(found, name)
		}
	}
	return found
}

// Committed returns the files of a directory that git tracks and that match one of its patterns.
func Committed(ctx context.Context, dir string, patterns ...string) []string {
	return gitFiles(ctx, dir, append([]string{"--"}, patterns...)...)
}
