package hcl

import (
	"io/fs"
	"path/filepath"
	"slices"
)

// overlay has unsaved texts of an editor by absolute path.
type overlay map[string][]byte

// read works like ReadFile, but prefers the text in the overlay.
func (o overlay) read(file string) ([]byte, error) {
	if len(o) > 0 {
		if abs, err := filepath.Abs(file); err == nil {
			if text, ok := o[abs]; ok {
				return text, nil
			}
		}
	}
	return ReadFile(file)
}

// names returns the files of a directory, including those that were never saved.
func (o overlay) names(dir string, entries []fs.DirEntry) []string {
	names := make([]string, 0, len(entries))
	for _, e := range entries {
		if !e.IsDir() {
			names = append(names, e.Name())
		}
	}
	if len(o) == 0 {
		return names
	}
	if abs, err := filepath.Abs(dir); err == nil {
		for file := range o {
			if filepath.Dir(file) == abs {
				names = append(names, filepath.Base(file))
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
