package compose

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/convert/internal/draft"
	"github.com/berthdev/berth/cmd/internal/convert/internal/input"
)

// files is what a bind mount, a secret or a config gives to a container. It becomes a config map or a secret.
type files struct {
	name      string
	entries   []entry
	directory bool
	secret    bool
	mode      int      // 0 unless a file is executable, or writable for everyone
	paths     []string // on the disk

	// For a single file that is not on the disk, at says where it is named, and one of the others is set.
	at       *input.Node
	value    *input.Node // it has the content
	variable string      // it has the content
	missing  string      // the user has to supply what this describes

	content *draft.Content
}

type entry struct {
	key  string
	data []byte
}

// Limits of a file or directory that is taken for configuration. Anything larger is data.
const (
	maxFilesSize  = 4 << 20
	maxFilesCount = 500
)

var (
	errData  = errors.New("it is data, not configuration")
	errEmpty = errors.New("it has no files")
)

// readFiles reads a file or a directory tree. It fails for anything that a config map cannot stand for.
func readFiles(name string) (*files, error) {
	root, err := filepath.EvalSymlinks(name)
	if err != nil {
		return nil, err
	}
	f, size := &files{}, int64(0)
	err = filepath.WalkDir(root, func(file string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.Name() == ".git":
			return errData
		case d.IsDir():
			f.directory = true
			return f.addDirectory(root, file)
		case !isContent(d):
			return nil
		}
		key := filepath.Base(name)
		f.paths = append(f.paths, name+strings.TrimPrefix(file, root))
		if f.directory {
			key = filepath.ToSlash(strings.TrimPrefix(file, root+string(filepath.Separator)))
			// A container would not see what a link leads to outside the mount.
			if file, err = filepath.EvalSymlinks(file); err != nil || !strings.HasPrefix(file, root+string(filepath.Separator)) {
				return errData
			}
		}
		info, err := os.Stat(file)
		if err != nil || !info.Mode().IsRegular() || !object.IsFileKey(key) {
			return errData
		}
		if size += info.Size(); size > maxFilesSize || len(f.entries) >= maxFilesCount {
			return errData
		}
		data, err := os.ReadFile(file)
		f.entries = append(f.entries, entry{key, data})
		if info.Mode()&0o100 != 0 {
			f.mode |= 0o755
		}
		if info.Mode()&0o002 != 0 {
			f.mode |= 0o666
		}
		f.secret = f.secret || holdsSecrets(key, data)
		return err
	})
	if err == nil && len(f.entries) == 0 {
		err = errEmpty
	}
	return f, err
}

func isContent(d fs.DirEntry) bool {
	return !slices.Contains([]string{".gitkeep", ".gitignore", ".DS_Store"}, d.Name())
}

// addDirectory gives an empty directory below the root an empty file, because a config map has only files.
func (f *files) addDirectory(root, dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil || dir == root || slices.ContainsFunc(entries, isContent) {
		return err
	}
	key := filepath.ToSlash(dir[len(root)+1:]) + "/.keep"
	if f.entries = append(f.entries, entry{key: key}); len(f.entries) > maxFilesCount || !object.IsFileKey(key) {
		return errData
	}
	return nil
}

// holdsSecrets reports whether a file must not be committed.
func holdsSecrets(name string, data []byte) bool {
	name = strings.ToLower(path.Base(name))
	switch path.Ext(name) {
	case ".env", ".key", ".p12", ".pfx", ".jks", ".htpasswd", ".pgpass", ".netrc":
		return true
	case "", ".txt", ".json":
		if draft.IsSecretName(strings.TrimSuffix(name, path.Ext(name))) {
			return true
		}
	}
	return draft.HasPrivateKey(string(data))
}

// namedFiles returns a top-level secret or config.
func (c *converter) namedFiles(section string, source *input.Node) *files {
	name := source.Text()
	id := section + ":" + name
	if c.contents[id] != nil {
		return c.contents[id]
	}
	n := c.declared(section, name)
	f := &files{entries: []entry{{key: name}}, at: source, value: n.Get("content"), variable: n.Get("environment").Text()}
	switch file := n.Get("file").Text(); {
	case file != "":
		if read, err := readFiles(under(c.Dir, file)); err == nil {
			if f = read; !f.directory && object.IsDataKey(name) {
				f.entries[0].key = name
			}
		} else {
			f.missing = "the content of " + file + ", which cannot be read"
		}
	case f.value != nil:
		f.entries[0].data = []byte(f.value.Peek())
	case f.variable == "":
		n.Get("external").True()
		f.missing = "the content of " + name + ", which is stored outside the project"
	}
	f.name, f.secret = name, f.secret || section == "secrets"
	c.contents[id] = f
	return f
}

// contentOf returns the config map or secret of the files.
func (c *converter) contentOf(f *files, at *input.Node) *draft.Content {
	if f.content != nil {
		return f.content
	}
	f.secret = f.secret || len(c.Privacy.Filter(c.Dir, f.paths)) > 0
	for _, name := range f.paths {
		c.mounted[name] = true
	}
	c.replaceResolver(f, at)
	var value draft.Expr
	switch {
	case f.missing != "":
		value = c.Ask(f.name, draft.String, f.secret, f.at, "%s", f.missing).Ref()
	case f.variable != "":
		v := c.variable(f.variable, f.at)
		v.required, v.fallbacks, v.secret = true, []string{""}, v.secret || f.secret && v.declared == nil
		code, secret := c.code(part{name: f.variable}, f.at, draft.String)
		value, f.secret = code, f.secret || secret
	case c.templates[f.value] != nil:
		value = c.hide(f.value, f.name, c.read(f.value, func(_ string, code draft.Code) draft.Text {
			f.secret = true
			return draft.Insert(code)
		}))
	}
	f.value.Done()
	kind := object.KindConfigMap
	if f.secret {
		kind = object.KindSecret
	}
	f.content = c.Content(kind, c.Namespace, f.name)
	f.content.Private, c.hidden[f.value] = c.Privacy.Has(f.value), true
	for _, e := range f.entries {
		if value != nil {
			f.content.Put(e.key, value)
		} else {
			f.content.PutBytes(e.key, e.data, true)
		}
	}
	if f.directory {
		f.content.ReadDirectory()
	}
	if f.secret && c.templates[f.value] != nil {
		c.Check(f.content.Block, f.value, "A secret is part of this text. An encrypted value must be the whole text, so encrypt the file instead of its variable.")
	}
	c.Place(f.content.Object)
	return f.content
}
