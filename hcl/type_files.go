package hcl

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"fmt"
	"io/fs"
	"os"
	slashes "path"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/hashicorp/hcl/v2"

	"github.com/berthdev/berth/hcl/internal/diag"
	"github.com/berthdev/berth/hcl/internal/syntax"
)

// mostOfType is the largest sum of a resource type's files in bytes. The masters replicate them, and
// plans that change the type have them.
const mostOfType = 1 << 20

// encodedFile begins a file that is stored as base64, since it is no text in UTF-8.
const encodedFile = "base64:"

// typeFiles has the files of a resource type by path. Functions read these, and no others, so that
// they return the same on all machines.
type typeFiles map[string][]byte

// filesOf returns the files as ResourceTypeSpec.Files has them.
func filesOf(stored map[string]string) typeFiles {
	out := make(typeFiles, len(stored))
	for name, text := range stored {
		out[name] = []byte(text)
		if coded, ok := strings.CutPrefix(text, encodedFile); ok {
			if b, err := base64.StdEncoding.DecodeString(coded); err == nil {
				out[name] = b
			}
		}
	}
	return out
}

// stored returns the files for ResourceTypeSpec.Files.
func (f typeFiles) stored() map[string]string {
	out := make(map[string]string, len(f))
	for name, b := range f {
		out[name] = string(b)
		if !utf8.Valid(b) || bytes.HasPrefix(b, []byte(encodedFile)) {
			out[name] = encodedFile + base64.StdEncoding.EncodeToString(b)
		}
	}
	return out
}

// readType returns the files below a directory that belong to a resource type: all but hidden ones,
// tests, policies and values of variables.
func readType(dir string, unsaved overlay) (typeFiles, error) {
	sizes, size := map[string]int64{}, int64(0)
	top := dir + string(filepath.Separator) // so that the directory itself may be a link
	err := filepath.WalkDir(top, func(file string, e fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case file != top && e.IsDir() && strings.HasPrefix(e.Name(), "."):
			return fs.SkipDir
		case e.IsDir() || !ofType(e.Name()):
			return nil
		}
		info, err := os.Stat(file) // a symbolic link counts as the file that it leads to, as in a stack
		switch {
		case err != nil:
			return err
		case info.IsDir():
			return fmt.Errorf("%s is a symbolic link to a directory, and a resource type does not follow those. Copy the directory, or link its files", file)
		case info.Mode().IsRegular():
			sizes[file], size = info.Size(), size+info.Size()
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	for file := range unsaved {
		if rel, err := filepath.Rel(dir, file); err == nil && filepath.IsLocal(rel) && ofType(filepath.Base(file)) {
			sizes[file] = int64(len(unsaved[file]))
		}
	}
	if size > mostOfType {
		return nil, fmt.Errorf("the files below %s have %d KiB, and %d KiB is the most that the masters keep of a type. Remove what it does not need; the largest are %s", dir, size>>10, mostOfType>>10, largest(dir, sizes))
	}
	out := make(typeFiles, len(sizes))
	for file := range sizes {
		b, err := unsaved.read(file)
		if err != nil {
			return nil, err
		}
		rel, err := filepath.Rel(dir, file)
		if err != nil {
			return nil, err
		}
		out[filepath.ToSlash(rel)] = b
	}
	return out, nil
}

// largest names the largest files with their sizes.
func largest(dir string, sizes map[string]int64) string {
	names := keys(sizes)
	slices.SortStableFunc(names, func(a, b string) int { return cmp.Compare(sizes[b], sizes[a]) })
	var out []string
	for _, name := range names[:min(3, len(names))] {
		out = append(out, fmt.Sprintf("%s (%d KiB)", strings.TrimPrefix(name, dir+string(filepath.Separator)), (sizes[name]+1023)>>10))
	}
	return strings.Join(out, ", ")
}

// ofType reports whether a file of this name in the directory of a resource type belongs to it.
func ofType(name string) bool {
	return !strings.HasPrefix(name, ".") && !ignored(name) && !strings.HasSuffix(name, TestSuffix) && !strings.HasSuffix(name, PolicySuffix) && !strings.Contains(name, ".hclvars")
}

// sources returns the configuration files of a directory in the type.
func (f typeFiles) sources(dir, shown string) []*syntax.Source {
	var out []*syntax.Source
	for _, name := range keys(f) {
		if slashes.Dir(name) == dir && (strings.HasSuffix(name, ".hcl") || strings.HasSuffix(name, ".hcl.json")) {
			out = append(out, &syntax.Source{Name: slashes.Join(shown, slashes.Base(name)), Data: f[name]})
		}
	}
	return out
}

// place returns the directory of a module's source within the type.
func (f typeFiles) place(from *directory, src *syntax.Source, a *syntax.Attribute, text string) (string, *hcl.Diagnostic) {
	at := src.Range(a.ExprAt)
	dir := slashes.Join(from.path, text)
	switch {
	case !beside(text):
		return "", diag.At(at, "Source outside the type", "The masters keep all files of a resource type, and fetch nothing. Copy the module into a directory below the type's: source = \"./DIR\".")
	case !filepath.IsLocal(dir):
		return "", diag.At(at, "Source outside the type", "%s leads out of the type's directory, and the masters keep only the files below that. Move the module there.", text)
	case len(f.sources(dir, "")) == 0:
		return "", diag.At(at, "No such module", "There is no *.hcl file in %s. A source is relative to the directory of the file that names it.", slashes.Join(from.shown, text))
	}
	return dir, nil
}
