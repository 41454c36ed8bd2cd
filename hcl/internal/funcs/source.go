package funcs

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strings"
	"unicode/utf8"

	"github.com/zclconf/go-cty/cty"
	"github.com/zclconf/go-cty/cty/function"

	"github.com/berthdev/berth/cluster/textfile"
	"github.com/berthdev/berth/hcl/internal/limit"
)

// expandHome replaces a leading ~ by the home directory. HOME comes first on all systems, and the user
// database comes last.
func expandHome(path string) (string, error) {
	rest, ok := strings.CutPrefix(path, "~")
	if !ok {
		return path, nil
	}
	if rest != "" && rest[0] != '/' && rest[0] != '\\' {
		return "", errors.New("cannot expand user-specific home dir")
	}
	home, err := os.UserHomeDir()
	if home = cmp.Or(os.Getenv("HOME"), home); home == "" {
		u, _ := user.Current()
		if u == nil {
			return "", err
		}
		home = u.HomeDir
	}
	return filepath.Join(home, rest), nil
}

// inDir returns where a path in a configuration leads; ~ is the home directory, as in file().
func inDir(dir, path string) (string, error) {
	path, err := expandHome(path)
	if err != nil || filepath.IsAbs(path) {
		return path, err
	}
	return filepath.Join(dir, path), nil
}

// fileSource has the files that functions read.
type fileSource interface {
	open(path string) (io.ReadCloser, error)
	functions() map[string]function.Function // those that need more than the content of one file
}

// directoryFiles is a directory, to which relative paths belong.
type directoryFiles struct {
	dir  string
	read *Originals // may be nil
}

func (d directoryFiles) functions() map[string]function.Function {
	dir := d.dir
	return map[string]function.Function{
		"abspath": absPathFunc(dir), "pathexpand": pathExpandFunc, "fileexists": fileExistsFunc(dir), "fileset": fileSetFunc(dir),
	}
}

// open opens a file; its errors name the path as it was written.
func (d directoryFiles) open(path string) (io.ReadCloser, error) {
	full, err := inDir(d.dir, path)
	if err != nil {
		return nil, err
	}
	d.read.addPath(full)
	f, err := os.Open(full)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("no file exists at %s", full)
	}
	return f, err
}

// readFrom returns the content of a file.
func readFrom(disk fileSource, path string) ([]byte, error) {
	f, err := disk.open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, limit.MaxText+1))
	if err == nil && len(b) > limit.MaxText {
		err = fmt.Errorf("%s has more than %d MiB", path, limit.MaxText>>20)
	}
	return b, err
}

var pathExpandFunc = texts([]string{"path"}, cty.String, func(a []string) (cty.Value, error) {
	path, err := expandHome(a[0])
	return cty.StringVal(path), err
})

// pathFunc returns a function that takes a part of a path.
func pathFunc(part func(string) string) function.Function {
	return texts([]string{"path"}, cty.String, func(a []string) (cty.Value, error) { return cty.StringVal(part(a[0])), nil })
}

func fileExistsFunc(dir string) function.Function {
	return texts([]string{"path"}, cty.Bool, func(a []string) (cty.Value, error) {
		full, err := inDir(dir, a[0])
		if err != nil {
			return cty.False, fmt.Errorf("failed to expand ~: %w", err)
		}
		full = filepath.Clean(full)
		switch info, err := os.Stat(full); {
		case errors.Is(err, fs.ErrNotExist):
			return cty.False, nil
		case err != nil:
			return cty.False, fmt.Errorf("failed to stat %s", full)
		case !info.Mode().IsRegular():
			return cty.False, fmt.Errorf("%s is not a regular file, but %q", full, info.Mode())
		}
		return cty.True, nil
	})
}

// textFileFunc is file(), which returns the text of a file. Because of files, fields of objects get
// exactly the file's bytes. For a file that is not in UTF-8, the error has expressions that read
// its bytes or decode it.
func textFileFunc(disk fileSource, files *Originals) function.Function {
	return texts([]string{"path"}, cty.String, func(a []string) (cty.Value, error) {
		b, err := readFrom(disk, a[0])
		if err != nil {
			return cty.UnknownVal(cty.String), err
		}
		if utf8.Valid(b) {
			v := cty.StringVal(string(b))
			if v.AsString() != string(b) {
				files.add(v.AsString(), string(b))
			}
			return v, nil
		}
		encoding := "UTF-16"
		if e := (*textfile.Error)(nil); errors.As(decodes(b), &e) {
			encoding = e.Encoding
		}
		text := ""
		if encoding != "" {
			text = fmt.Sprintf(". To work with the text, read it as %s: textdecodebase64(filebase64(%q), %q)", encoding, a[0], encoding)
		}
		return cty.UnknownVal(cty.String), fmt.Errorf("%s is not valid UTF-8 text. A config_map or secret takes its bytes in binary_data: binary_data = { %q = filebase64(%q) }%s", a[0], filepath.Base(a[0]), a[0], text)
	})
}

// decodes returns an error if the bytes are not valid text.
func decodes(b []byte) error {
	_, err := textfile.Decode(b)
	return err
}
