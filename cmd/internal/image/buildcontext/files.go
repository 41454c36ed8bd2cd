package buildcontext

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/berthdev/berth/cluster/object"
)

// maxTextSize limits Dockerfiles and ignore files, which are kept in memory.
const maxTextSize = 1 << 20

func refusal(hint, format string, args ...any) error {
	return &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf(format, args...), Hint: hint}
}

// cause returns an error of the file system without its operation and path.
func cause(err error) error {
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		return e.Err
	}
	return err
}

// resolveContext returns the real path of a context.
func resolveContext(path string) (string, error) {
	const hint = `context names a directory, relative to the root configuration. In a module, write "${path.module}/DIR".`
	switch info, err := os.Stat(path); {
	case errors.Is(err, fs.ErrNotExist):
		return "", refusal(hint, "the build context %s does not exist", path)
	case err != nil:
		return "", refusal(hint, "cannot read the build context %s: %v", path, cause(err))
	case !info.IsDir():
		return "", refusal(hint, "the build context %s is not a directory", path)
	}
	return filepath.EvalSymlinks(path)
}

func readDockerfile(path string) ([]byte, error) {
	const hint = `Set dockerfile to the path of the file, relative to the context, as in dockerfile = "Containerfile".`
	text, err := ReadText(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, refusal(hint, "there is no Dockerfile at %s", path)
	case err != nil:
		return nil, refusal(hint, "cannot read the Dockerfile %s: %v", path, cause(err))
	case len(bytes.TrimSpace(text)) == 0:
		return nil, refusal("It needs at least a FROM line.", "the Dockerfile %s is empty", path)
	}
	return text, nil
}

// open opens a file for reading, and does not wait for a writer if it is a named pipe.
func open(path string) (*os.File, error) {
	return os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
}

// ReadText reads a small regular file.
func ReadText(path string) ([]byte, error) {
	switch info, err := os.Stat(path); {
	case err != nil:
		return nil, err
	case !info.Mode().IsRegular():
		return nil, errors.New("it is not a regular file")
	case info.Size() > maxTextSize:
		return nil, fmt.Errorf("it is larger than the limit of %s", object.Bytes(maxTextSize).Human())
	}
	return readStart(path, maxTextSize)
}

// readStart returns up to n bytes of a file.
func readStart(path string, n int64) ([]byte, error) {
	f, err := open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, n))
}
