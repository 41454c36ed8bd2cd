package hcl

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/hashicorp/hcl/v2"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/hcl/internal/diag"
	"github.com/berthdev/berth/hcl/internal/syntax"
)

// Fetched is the location of a remote module on this machine.
type Fetched struct {
	Root string // directory of the complete fetched source; relative sources must not leave it
	Dir  string // the module's directory, Root or below
	// Trusted means that the module is part of the program, so that its builds need no allow_builds.
	Trusted bool
}

// beside reports whether a source is a relative path.
func beside(source string) bool {
	return source == "." || source == ".." || strings.HasPrefix(source, "./") || strings.HasPrefix(source, "../")
}

// place returns the location of a source: relative to the directory that names it, or from
// Options.Modules. root is the fetched source that contains it, or empty.
func (l *library) place(from *directory, src *syntax.Source, a *syntax.Attribute, text string) (path, root string, problem *hcl.Diagnostic) {
	if l.texts != nil {
		path, problem = l.texts.place(from, src, a, text)
		return path, "", problem
	}
	at, shown := src.Range(a.ExprAt), filepath.ToSlash(filepath.Join(from.shown, text))
	dir := filepath.Join(from.path, filepath.FromSlash(text))
	root = from.root
	if !beside(text) {
		if l.fetched == nil {
			return "", "", diag.At(at, "Invalid source", "%q is not a directory beside this one: such a source begins with ./ or ../.", text)
		}
		f, err := l.fetched(text)
		if err != nil {
			return "", "", unfetched(at, err)
		}
		if root, err = filepath.Abs(f.Root); err == nil {
			root, err = filepath.EvalSymlinks(root)
		}
		if err == nil {
			dir, err = filepath.Abs(f.Dir)
		}
		if err != nil {
			return "", "", diag.At(at, "No such module", "%v.", err)
		}
		if f.Trusted {
			l.trusted = append(l.trusted, root)
		}
		shown = object.HideCredentials(text)
	}
	path, err := filepath.EvalSymlinks(dir)
	if err == nil {
		var info os.FileInfo
		if info, err = os.Stat(path); err == nil && !info.IsDir() {
			return "", "", diag.At(at, "Invalid source", "%s is a file. The source of a module is a directory.", text)
		}
	}
	switch {
	case errors.Is(err, fs.ErrNotExist) && !beside(text):
		return "", "", diag.At(at, "No such module", "What %s names has been fetched, but the directory behind // is not in it.", text)
	case errors.Is(err, fs.ErrNotExist):
		return "", "", diag.At(at, "No such module", "There is no directory %s. A source is relative to the directory of the file that names it.", shown)
	case err != nil:
		return "", "", diag.At(at, "No such module", "%v.", err)
	case root != "" && !inside(root, path):
		return "", "", diag.At(at, "Source outside the module", "%s leads out of what was fetched with this module, where nothing is pinned. Name it by its own git:: source.", text)
	}
	return path, root, nil
}

func inside(root, path string) bool {
	rel, err := filepath.Rel(root, path)
	return err == nil && rel != ".." && !strings.HasPrefix(rel, ".."+string(filepath.Separator))
}

// unfetched returns the reason why a remote module is not available.
func unfetched(at hcl.Range, err error) *hcl.Diagnostic {
	return diag.At(at, "Module not available", "%s", detailOf(err))
}

// detailOf returns an error and its hint as sentences.
func detailOf(err error) string {
	detail := diag.Capital(err.Error())
	if !strings.HasSuffix(detail, ".") {
		detail += "."
	}
	var problem *object.Error
	if errors.As(err, &problem) && problem.Hint != "" {
		detail += " " + problem.Hint
	}
	return detail
}

// Modules reads the configuration of a directory and its modules without evaluating them, which
// calls Options.Modules for each remote module, and Options.Types for each resource type of the cluster.
func Modules(dir string, o Options) object.Diagnostics {
	r := newRun(dir, o)
	if bodies := r.read(); bodies != nil {
		if _, ok := r.library(bodies, nil); ok {
			r.add(r.lib.readTypes(o))
		}
	}
	diags := fromHCL(distinct(r.diags), r.files)
	diags.Sort()
	return diags
}
