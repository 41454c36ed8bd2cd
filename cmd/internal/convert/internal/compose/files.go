package compose

import (
	"path"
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
	skipped   []string // the links that cannot be copied

	// For a single file that is not on the disk, at says where it is named, and one of the others is set.
	at       *input.Node
	value    *input.Node // it has the content
	variable string      // it has the content
	missing  string      // the user has to supply what this describes

	content    *draft.Content
	buildValue draft.Code // the content for image blocks
}

type entry struct {
	key  string
	data []byte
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

// contentVariable returns the variable that has the content of a file, and whether it is secret.
func (c *converter) contentVariable(f *files) (draft.Code, bool) {
	v := c.variable(f.variable, f.at)
	v.required, v.fallbacks, v.secret = true, []string{""}, v.secret || f.secret && v.declared == nil
	return c.code(part{name: f.variable}, f.at, draft.String)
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
		code, secret := c.contentVariable(f)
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
	for _, link := range f.skipped {
		c.Differs(f.content.Block, at, "The link %s is left out, because it is broken, forms a cycle or leads out of the mount. Create it when the container starts, or replace it with a copy.", link)
	}
	c.Place(f.content.Object)
	return f.content
}
