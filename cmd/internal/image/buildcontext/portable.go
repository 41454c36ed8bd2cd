package buildcontext

import (
	"context"
	"crypto/sha256"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
)

// portableLine in .gitattributes leaves out of a hash what differs between the checkouts of one commit. It is optional,
// because it gives existing images other hashes.
var portableLine = regexp.MustCompile(`(?m)^\x{FEFF}?\*\s(.*[ \t])?berth-portable(\s|$)`)

// isPortable searches a directory and its parents in the same repository for that line.
func isPortable(dir string) bool {
	for ; ; dir = filepath.Dir(dir) {
		if text, _ := ReadText(filepath.Join(dir, ".gitattributes")); portableLine.Match(text) {
			return true
		}
		if _, err := os.Lstat(filepath.Join(dir, ".git")); err == nil || dir == filepath.Dir(dir) {
			return false
		}
	}
}

// takeKindsFromGit reads from git's index what the file system of a checkout cannot store: which files are executable,
// and which are symbolic links.
func (t *tree) takeKindsFromGit(ctx context.Context) {
	out, _ := exec.CommandContext(ctx, "git", "-C", t.dir, "config", "--bool", "--get-regexp", `^core\.(filemode|symlinks)$`).Output()
	disabled := map[string]bool{}
	for line := range strings.Lines(string(out)) { // the last value counts
		name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		disabled[name] = value == "false"
	}
	if !disabled["core.filemode"] && !disabled["core.symlinks"] {
		return
	}
	modes := gitModes(ctx, t.dir)
	for _, e := range t.entries {
		switch mode := modes[e.path]; {
		case !e.isFile():
		case mode == gitLink && disabled["core.symlinks"]:
			target, err := ReadText(filepath.Join(t.dir, e.path))
			e.kind, e.err = link, err
			e.target, e.sum = string(target), sha256.Sum256(target)
		case !disabled["core.filemode"]:
		case mode == gitExecutable:
			e.kind = executable
		default:
			e.kind = plainFile
		}
	}
}
