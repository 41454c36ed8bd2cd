package convert

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/textfile"
	"github.com/berthdev/berth/cmd/internal/convert/internal/draft"
)

const ignoreFile = ".gitignore"

// temporary has one name, so that the next run replaces what a killed one has left. It is at the top of the
// directory, because config maps read every file of their own directories.
const temporary = ".berth-convert.tmp"

// Write writes the files into a directory, and returns their names. Unless overwrite is set, it writes
// nothing if a file exists with another content. No name or link can lead it out of the directory.
func (r *Result) Write(dir string, overwrite bool) ([]string, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	if conflicts := r.conflicts(root); len(conflicts) > 0 && !overwrite {
		const shown = 5
		list := strings.Join(conflicts[:min(len(conflicts), shown)], ", ")
		if len(conflicts) > shown {
			list += fmt.Sprintf(" and %d more files", len(conflicts)-shown)
		}
		return nil, &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("the directory %s already has %s, so nothing was written", dir, list),
			Hint: "Choose another directory with --out, or replace the files with --force."}
	}
	written := r.Paths()
	if patterns := r.privatePatterns(); len(patterns) > 0 { // first, so that git never sees the secrets
		if err := ignore(root, patterns); err != nil {
			return nil, err
		}
		written = append(written, ignoreFile)
	}
	for _, f := range r.Files {
		if err := write(root, f); err != nil {
			return nil, err
		}
	}
	return written, nil
}

// Leftovers returns the files in a directory that an earlier conversion may have written, and this one has not.
// They are still part of the configuration, but may have been edited, so they are not deleted.
func (r *Result) Leftovers(dir string) []string {
	own := map[string]bool{}
	for _, name := range r.Paths() {
		own[name] = true
	}
	var out []string
	for _, top := range []string{draft.VariablesFile, draft.SecretsFile, draft.FilesDir} {
		_ = fs.WalkDir(os.DirFS(dir), top, func(name string, d fs.DirEntry, err error) error {
			if err == nil && !d.IsDir() && !own[name] {
				out = append(out, name)
			}
			return nil
		})
	}
	return out
}

func (r *Result) conflicts(root *os.Root) []string {
	var out []string
	for _, f := range r.Files {
		if info, err := root.Lstat(f.Path); errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err == nil && info.Mode().IsRegular() && info.Size() == int64(len(f.Data)) {
			if old, err := root.ReadFile(f.Path); err == nil && bytes.Equal(old, f.Data) {
				continue
			}
		}
		out = append(out, f.Path)
	}
	return out
}

// write replaces a file atomically. The new one has its own mode, whatever the old one had.
func write(root *os.Root, f File) error {
	mode := fs.FileMode(0o644)
	if f.Private {
		mode = 0o600
	}
	if err := root.MkdirAll(path.Dir(f.Path), 0o755); err != nil {
		return err
	}
	if err := root.Remove(temporary); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	file, err := root.OpenFile(temporary, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	_, err = file.Write(f.Data)
	if err = errors.Join(err, file.Close()); err == nil {
		err = root.Rename(temporary, f.Path)
	}
	if err != nil {
		_ = root.Remove(temporary)
	}
	return err
}

// privatePatterns returns the lines of .gitignore for the private files.
func (r *Result) privatePatterns() []string {
	var out []string
	for _, f := range r.Files {
		switch top, _, _ := strings.Cut(f.Path, "/"); {
		case f.Path == draft.SecretsFile:
			out = append(out, f.Path)
		case f.Private:
			out = append(out, "/"+top)
		}
	}
	return slices.Compact(out)
}

// ignore adds patterns to .gitignore, and keeps its other lines.
func ignore(root *os.Root, patterns []string) error {
	old, err := root.ReadFile(ignoreFile)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	text, _ := textfile.Plain(old)
	effective := map[string]bool{}
	for line := range strings.SplitSeq(string(text), "\n") {
		if effective[line] = true; strings.HasPrefix(line, "!") { // It may cancel the earlier lines.
			clear(effective)
		}
	}
	if patterns = slices.DeleteFunc(patterns, func(p string) bool { return effective[p] }); len(patterns) == 0 {
		return nil
	}
	if len(old) > 0 && !bytes.HasSuffix(old, []byte("\n")) {
		old = append(old, '\n')
	}
	return write(root, File{Path: ignoreFile, Data: append(old, strings.Join(patterns, "\n")+"\n"...)})
}
