package draft

import (
	"path"
	"strings"

	"golang.org/x/text/unicode/norm"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/convert/internal/input"
)

// Config is a configuration under construction.
type Config struct {
	Stack, Namespace string
	// Converted and Total count the services or objects of the input, of which Unit is the name.
	Converted, Total int
	Unit             string

	blocks    []*Block
	header    Block // has the comments that belong to no block
	names     map[scope]*Names
	labels    map[object.Kind]*Names
	variables []*Variable
	varNames  Names
	images    Names
	secrets   secrets
	files     []File
	paths     map[string]bool // of the files and their directories, in lower case
	notes     []Note
	needs     needs
	withheld  bool // see Withhold
}

type scope struct {
	kind      object.Kind
	namespace string
}

// New returns an empty configuration.
func New(stack, namespace string) *Config {
	return &Config{Stack: stack, Namespace: namespace, names: map[scope]*Names{}, labels: map[object.Kind]*Names{}, paths: map[string]bool{}}
}

// Object is the top-level block of an object.
type Object struct {
	*Block
	Kind            object.Kind
	Name, Namespace string
}

// Address returns the reference to the object.
func (o *Object) Address() Code { return Code(o.Type + "." + o.Label) }

// Ref returns the reference to an attribute of the object.
func (o *Object) Ref(attribute string) Code { return o.Address() + "." + Code(attribute) }

// Declare returns a new object whose name is valid, unique, and as near to the given one as possible.
// The object is written only after Place.
func (c *Config) Declare(kind object.Kind, namespace, name string) *Object {
	if !object.IsName(name) || kind.HasPods() && len(name) > maxName {
		name = Name(name)
	}
	in := scope{kind, namespace}
	if kind.HasPods() {
		in.kind = object.KindPod // workloads of one name would have pods of one name
	}
	if c.names[in] == nil {
		c.names[in] = &Names{}
	}
	if c.labels[kind] == nil {
		c.labels[kind] = &Names{}
	}
	o := &Object{Kind: kind, Name: c.names[in].Take(name), Namespace: namespace}
	label, elsewhere := o.Name, namespace != "" && namespace != c.Namespace
	if elsewhere && !strings.HasPrefix(label, namespace) {
		label = namespace + "-" + label
	}
	o.Block = &Block{Type: string(kind), Label: c.labels[kind].Take(startWithLetter(label))}
	if o.Label != o.Name {
		o.Set("name", Literal(o.Name))
	}
	if elsewhere {
		o.Set("namespace", Literal(namespace))
	}
	return o
}

// DeclareImage returns a new image block with a unique label. It is written only after Place.
func (c *Config) DeclareImage(name string) *Object {
	return &Object{Block: &Block{Type: "image", Label: c.images.Take(startWithLetter(Name(name)))}}
}

// Place appends an object to the configuration, and returns it.
func (c *Config) Place(o *Object) *Object {
	c.blocks = append(c.blocks, o.Block)
	return o
}

// File is a file of the result.
type File struct {
	Path    string // relative, with slashes
	Data    []byte
	Private bool // only its owner may read it, and git must ignore it
}

// FilesDir has the files that config maps read.
const FilesDir = "files"

// AddFile stores a file of a config map, and returns its path. ok is false if the key cannot be a path.
func (c *Config) AddFile(of *Object, key string, data []byte) (name string, ok bool) {
	name = path.Join(FilesDir, of.Label, key)
	folded := strings.ToLower(name) // some file systems ignore case
	if name != FilesDir+"/"+of.Label+"/"+key || strings.ContainsAny(key, "\\:\x00") || c.paths[folded] || strings.HasPrefix(path.Base(folded), ".git") {
		return "", false
	}
	c.paths[folded] = true
	c.files = append(c.files, File{Path: name, Data: data})
	return name, true
}

// Rest reports everything below a node that has not been read as lost.
func (c *Config) Rest(b *Block, n *input.Node) {
	for _, unread := range n.Unread() {
		c.Lost(b, unread, "%s is not translated: Berth has no equivalent for it, or for its value.", unread.Path())
	}
	n.Done()
}

// CheckStrings reports the strings below a node that HCL would change, because it normalizes Unicode. The
// values of config maps and secrets are stored in ways that keep them.
func (c *Config) CheckStrings(b *Block, n *input.Node) {
	n.Walk(func(s *input.Node) {
		if !norm.NFC.IsNormalString(s.Peek()) && s.Parent.Key != "data" && s.Parent.Key != "stringData" {
			c.Differs(b, s, "%s has combining characters, which HCL composes (NFC). If its exact bytes matter, read it with file().", s.Path())
		}
	})
}
