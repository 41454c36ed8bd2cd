package config

import (
	"cmp"
	"context"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// Checkout is what git knows of a directory; see object.Source.
type Checkout struct{ commit, path, repository string }

// CheckoutOf asks git about a directory. The result is empty if it is not in a checkout.
func CheckoutOf(ctx context.Context, dir string) Checkout {
	git := func(args ...string) (string, error) {
		out, err := exec.CommandContext(ctx, "git", append([]string{"-C", dir}, args...)...).Output()
		return strings.TrimRight(string(out), "\r\n"), err
	}
	out, err := git("rev-parse", "--is-shallow-repository", "--show-prefix")
	if err != nil {
		return Checkout{}
	}
	shallow, prefix, _ := strings.Cut(out, "\n")
	c := Checkout{path: cmp.Or(strings.TrimSuffix(prefix, "/"), ".")}
	commit, err := git("rev-parse", "HEAD")
	if err != nil {
		return c // the repository has no commit yet
	}
	if changed, err := git("status", "--porcelain", "--", "."); err != nil || changed != "" {
		commit += "-dirty"
	}
	c.commit = commit
	if shallow == "false" {
		if first, err := git("rev-list", "--first-parent", "--max-parents=0", "HEAD", "--"); err == nil {
			c.repository = first
		}
	}
	return c
}

// below returns the checkout of a directory below root, which is the directory of c.
func (c Checkout) below(root, dir string) Checkout {
	root, _ = filepath.Abs(root) // after an error Rel fails, too
	if rel, err := filepath.Rel(root, filepath.FromSlash(dir)); err == nil && c.path != "" {
		c.path = path.Join(c.path, filepath.ToSlash(rel))
	}
	return c
}

// AddTo returns a source with what git knows of it.
func (c Checkout) AddTo(s object.Source) object.Source {
	s.Commit, s.Path, s.Repository = c.commit, c.path, c.repository
	return s
}

// Relocate returns a directory that a saved plan has recorded. If it does not exist here, Relocate returns the same
// directory of the current checkout, or else the working directory. from is a source of the same plan.
func Relocate(ctx context.Context, dir string, from object.Source) string {
	if _, err := os.Stat(dir); err == nil {
		return dir
	}
	rel, err := filepath.Rel(filepath.FromSlash(from.Directory), dir)
	if err != nil || from.Path == "" {
		return "."
	}
	found, err := filepath.Rel(filepath.FromSlash(cmp.Or(CheckoutOf(ctx, ".").path, ".")), filepath.Join(filepath.FromSlash(from.Path), rel))
	if _, absent := os.Stat(found); err != nil || absent != nil {
		return "."
	}
	return found
}

// NotCheckedOut returns a submodule below a directory that is not initialized, or a file that a sparse checkout
// omits. It returns "" if there is neither.
func NotCheckedOut(ctx context.Context, dir string) string {
	out, _ := exec.CommandContext(ctx, "git", "-C", dir, "ls-files", "-z", "-t", "--stage").Output() // it fails outside a checkout
	for entry := range strings.SplitSeq(string(out), "\x00") {
		info, name, _ := strings.Cut(entry, "\t")
		needed := filepath.Join(dir, name)
		if strings.Contains(info, " 160000 ") {
			needed = filepath.Join(needed, ".git")
		} else if !strings.HasPrefix(info, "S ") {
			continue
		}
		if _, err := os.Lstat(needed); err != nil {
			return name
		}
	}
	return ""
}
