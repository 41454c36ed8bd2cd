package scaffold

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

// Write creates all of the files in a directory, or none. A file that exists must already have its content.
func Write(dir string, files []File) error {
	var w writer
	for _, f := range files {
		path := filepath.Join(dir, filepath.FromSlash(f.Path))
		if hasContent(path, f.Data) {
			continue
		}
		err := w.create(path, f.Data)
		if err == nil {
			continue
		}
		if undoErr := w.undo(); undoErr != nil {
			return errors.Join(err, undoErr)
		}
		if errors.Is(err, fs.ErrExist) {
			return invalid(path+" already exists, so nothing was written", "Rename it, and run the command again.")
		}
		return fmt.Errorf("nothing was written: %w", err)
	}
	return nil
}

func hasContent(path string, want []byte) bool {
	if info, err := os.Stat(path); err != nil || info.Size() != int64(len(want)) {
		return false
	}
	got, err := os.ReadFile(path)
	return err == nil && bytes.Equal(got, want)
}

// writer remembers the files and directories that it has created.
type writer struct{ created []string }

func (w *writer) create(path string, data []byte) error {
	if err := w.mkdirAll(filepath.Dir(path)); err != nil {
		return err
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o666)
	if err != nil {
		return err
	}
	w.created = append(w.created, path)
	_, err = file.Write(data)
	return errors.Join(err, file.Close())
}

func (w *writer) mkdirAll(dir string) error {
	if _, err := os.Lstat(dir); !errors.Is(err, fs.ErrNotExist) || dir == filepath.Dir(dir) {
		return err
	}
	if err := w.mkdirAll(filepath.Dir(dir)); err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o777); err != nil {
		return err
	}
	w.created = append(w.created, dir)
	return nil
}

func (w *writer) undo() (err error) {
	for _, path := range slices.Backward(w.created) {
		err = errors.Join(err, os.Remove(path))
	}
	return err
}
