package promotion

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// git runs a command in a directory, without the repository's hooks, and returns its output.
func git(ctx context.Context, dir string, args ...string) (string, error) {
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, "git", append([]string{"-C", dir, "-c", "core.hooksPath=" + os.DevNull}, args...)...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", cmp.Or(ctx.Err(), fmt.Errorf("git %s failed in %s: %s", args[0], dir, cmp.Or(strings.TrimSpace(stderr.String()), err.Error())))
	}
	return strings.TrimRight(string(out), "\r\n"), nil
}

// CheckOut returns a temporary copy of a directory as the release's commit has it, the root of that copy, and a function
// that removes it. It is a work tree of the same repository, so its plans record the same repository and paths. The commit must
// be an ancestor of the current one, because the review of a release file does not show what a hash stands for.
func (r Release) CheckOut(ctx context.Context, dir string) (copied, tree string, remove func(), err error) {
	place, err := git(ctx, dir, "rev-parse", "--show-toplevel", "--show-prefix")
	if err != nil {
		return "", "", nil, err
	}
	top, prefix, _ := strings.Cut(place, "\n")
	if _, err := git(ctx, top, "merge-base", "--is-ancestor", r.Commit, "HEAD"); err != nil {
		return "", "", nil, &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("the commit %.12s of the release is not in the history of this checkout", r.Commit),
			Hint: "Merge that commit without squashing or rebasing it. In a shallow clone, run: git fetch --unshallow"}
	}
	temp, err := os.MkdirTemp("", "berth-release-")
	if err != nil {
		return "", "", nil, err
	}
	tree = filepath.Join(temp, filepath.Base(top)) // a stack can be named after its directory
	remove = func() {
		_, _ = git(context.WithoutCancel(ctx), top, "worktree", "remove", "--force", tree) // otherwise git prunes its record later
		_ = os.RemoveAll(temp)
	}
	if err := addWorkTree(ctx, top, tree, r.Commit); err != nil {
		remove()
		return "", "", nil, err
	}
	return filepath.Join(tree, prefix), tree, remove, nil
}

// CheckIncludes returns an error unless the commit of the release has that of another one in its history.
func (r Release) CheckIncludes(ctx context.Context, dir string, current Release) error {
	if _, err := git(ctx, dir, "merge-base", "--is-ancestor", current.Commit, r.Commit); err != nil {
		return &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("the commit %.12s does not include the current release, commit %.12s, and would undo its changes", r.Commit, current.Commit),
			Hint: "Write a new release from a commit that has both. In a shallow clone, run: git fetch --unshallow\nTo go back on purpose, revert the promotion or copy the file."}
	}
	return nil
}

// addWorkTree checks out a commit with its submodules. A plan would destroy the stacks of a missing submodule.
func addWorkTree(ctx context.Context, repository, tree, commit string) error {
	_, err := git(ctx, repository, "worktree", "add", "--quiet", "--detach", tree, commit)
	if _, absent := os.Stat(filepath.Join(tree, ".gitmodules")); err == nil && absent == nil {
		_, err = git(ctx, tree, "submodule", "--quiet", "update", "--init", "--recursive")
	}
	return err
}

// CleanCommit returns the commit of a directory. It fails if the directory has untracked files, or if any tracked
// file of the repository has changed, because modules can be outside the directory.
func CleanCommit(ctx context.Context, dir string) (string, error) {
	for _, scope := range []string{"--untracked-files=no", "."} {
		changed, err := git(ctx, dir, "status", "--porcelain", scope)
		if err != nil {
			return "", err
		}
		if first, _, _ := strings.Cut(changed, "\n"); first != "" {
			return "", &object.Error{Code: object.CodeInvalid, Message: "a release is a commit, but " + first[len("XY "):] + " has changes that are not committed",
				Hint: "Commit the changes first."}
		}
	}
	return git(ctx, dir, "rev-parse", "HEAD")
}

// HasLaterCommit fetches a branch such as origin/main, and reports whether it is ahead of the checkout in dir.
// It fails if the branch does not contain the checked-out commit.
func HasLaterCommit(ctx context.Context, dir, branch string) (bool, error) {
	remote, name, _ := strings.Cut(branch, "/")
	if remote == "" || name == "" || strings.ContainsAny(branch, ":*") {
		return false, &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("%.80q is not a remote branch such as origin/main", branch)}
	}
	if _, err := git(ctx, dir, "fetch", "--quiet", "--no-tags", "--no-recurse-submodules", "--", remote, "refs/heads/"+name); err != nil {
		return false, err
	}
	both, err := git(ctx, dir, "rev-parse", "HEAD", "FETCH_HEAD")
	head, newest, _ := strings.Cut(both, "\n")
	if err != nil || head == newest {
		return false, err
	}
	if _, err := git(ctx, dir, "merge-base", "--is-ancestor", head, newest); err != nil {
		return false, &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("the commit %.12s is not part of %s", head, branch), Hint: "Push or merge it first."}
	}
	return true, nil
}
