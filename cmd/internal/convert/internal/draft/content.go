package draft

import (
	"encoding/base64"
	"path"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"github.com/berthdev/berth/cluster/object"
)

// Content is a config map or secret with the values that it has so far.
type Content struct {
	*Object
	// Private says that the values come from a private file.
	Private bool

	c            *Config
	data, binary Map
	values       map[string]Expr
	files        int // values that were stored as text files
}

// Content declares a config map or secret. It is written only after Place.
func (c *Config) Content(kind object.Kind, namespace, name string) *Content {
	return &Content{Object: c.Declare(kind, namespace, name), c: c, values: map[string]Expr{}}
}

// Value returns the expression of a key, or nil.
func (x *Content) Value(key string) Expr { return x.values[key] }

// Keys returns the keys in the order of their addition, those of binary values last.
func (x *Content) Keys() []string {
	var out []string
	for _, m := range []Map{x.data, x.binary} {
		for _, p := range m {
			out = append(out, p.Key)
		}
	}
	return out
}

// Put adds a key with an expression, unless it has the key already.
func (x *Content) Put(key string, value Expr) {
	if x.values[key] == nil {
		x.values[key], x.data = value, append(x.data, Pair{key, value})
		x.Set("data", x.data)
	}
}

func (x *Content) putBinary(key string, value Expr) {
	x.values[key], x.binary = value, append(x.binary, Pair{key, value})
	x.Set("binary_data", x.binary)
}

// IsString reports whether a string of HCL, which is normalized, can hold exactly this value.
func IsString(value []byte) bool {
	return utf8.Valid(value) && !slices.Contains(value, 0) && norm.NFC.IsNormal(value)
}

// PutBytes adds a key with exactly this value. The value of a secret goes to the file of secrets. That
// of a config map goes to a file of its own if it is one, or is longer than a line.
func (x *Content) PutBytes(key string, value []byte, isFile bool) {
	text, encoded := string(value), base64.StdEncoding.EncodeToString(value)
	isText := utf8.Valid(value) && !strings.Contains(text, "\x00")
	inline := IsString(value)
	if x.Kind == object.KindSecret {
		name := key
		if !strings.Contains(variableName(key), variableName(x.Name)) {
			name = x.Name + "_" + key
		}
		switch {
		case text == "":
			x.Put(key, Code(`""`))
		case inline:
			x.Put(key, x.c.SecretVariable(name, text).Ref())
		default:
			x.putBinary(key, x.c.SecretVariable(name+"_base64", encoded).Ref())
		}
		return
	}
	if x.Private {
		x.PutPrivate(key, value)
		return
	}
	if isFile || !inline || strings.Contains(strings.TrimSuffix(text, "\n"), "\n") {
		if name, ok := x.c.AddFile(x.Object, key, value); ok && isText {
			x.files++
			x.Put(key, Call("file", Literal(name)))
			return
		} else if ok {
			x.putBinary(key, Call("filebase64", Literal(name)))
			return
		}
	}
	if inline {
		x.Put(key, Literal(text))
	} else {
		x.putBinary(key, Literal(encoded))
	}
}

// PutPrivate adds a key to a config map whose value goes to the file of secrets.
func (x *Content) PutPrivate(key string, value []byte) {
	if IsString(value) {
		x.Put(key, x.c.Hide(x.Name+"_"+key, Literal(string(value))))
	} else {
		x.putBinary(key, x.c.Hide(x.Name+"_"+key+"_base64", Literal(base64.StdEncoding.EncodeToString(value))))
	}
}

// ReadDirectory makes the config map read its whole directory instead of listing the files, if that is
// the same. Files that are added to the directory later then reach the pods, as with a bind mount.
func (x *Content) ReadDirectory() {
	if x.files > 0 && x.files == len(x.values) {
		dir := path.Join(FilesDir, x.Label)
		x.Set("data", Code(`{ for f in fileset("`+dir+`", "**") : f => file("`+dir+`/${f}") }`))
	}
}

// Merge adds the entries of a map whose keys are not known yet.
func (x *Content) Merge(entries Code) {
	if len(x.data) > 0 {
		entries = Call("merge", entries, x.data)
	}
	x.Set("data", entries)
}
