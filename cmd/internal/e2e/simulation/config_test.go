package simulation

import (
	"cmp"
	"maps"
	"slices"

	"github.com/berthdev/berth/cluster/object"
)

// config is the configuration of one stack.
type config struct {
	stack     string
	namespace string // of the objects that name none; "": the default one
	blocks    []*block
	removed   []removal
	output    int    // the value of its output; 0: it has none
	input     string // the stack whose output it reads, if any
}

// removal is a removed block of the language.
type removal struct {
	block   *block
	destroy bool
}

// block declares one object, or several with count or for_each.
type block struct {
	id        int // the position of the step that created it
	kind      object.Kind
	label     string
	name      string   // the name attribute, if it has one
	namespace string   // empty for kinds without namespaces
	inModule  bool     // it is in the stack's module
	formers   []string // its earlier addresses, the oldest first
	imported  bool
	migrates  bool   // a job that takes turns with the writer of its volume
	repeat    string // its count or for_each attribute
	body      string // attributes that never change
	typeName  string // of an instance

	version  int  // of its image or data
	broken   bool // its pods, or those that read it, fail
	replicas int
	size     int    // in MiB: of a volume, or of the volumes that a set keeps for its pods
	class    string // of these volumes
	own      ownVolume
	uses     []use
	features map[string]string // the chosen text by the name of the feature
}

// ownVolume is the label of the volume that a set keeps for its pods.
type ownVolume struct {
	suffix string
	former string // the label whose data is imported; "": none
	start  int    // the edit that has last confirmed empty volumes
	fresh  bool   // that is the edit which chose this label
}

func (o ownVolume) label() string { return "own" + o.suffix }

// use is a reference to another block, which may be in another stack.
type use struct {
	target int
	form   useForm
}

type useForm int

const (
	asEnvironment useForm = iota
	asFiles
	asOneKey
	asCredentials
	asWritten
	asReadOnly
	asWrittenAndRead // two volume blocks of one pod name the volume
	asHost
	asBackend
	asSelected
	asDependency
)

func (c *config) clone() *config {
	out := *c
	out.removed, out.blocks = slices.Clone(c.removed), make([]*block, len(c.blocks))
	for i, b := range c.blocks {
		out.blocks[i] = b.clone()
	}
	return &out
}

func (c *config) drop(b *block) {
	c.blocks = slices.DeleteFunc(c.blocks, func(x *block) bool { return x == b })
}

func (b *block) clone() *block {
	out := *b
	out.formers, out.uses, out.features = slices.Clone(b.formers), slices.Clone(b.uses), maps.Clone(b.features)
	return &out
}

func (b *block) objectName() string { return cmp.Or(b.name, b.label) }

func (b *block) ref() object.Ref {
	r := object.Ref{Kind: b.kind, Namespace: b.namespace, Name: b.objectName()}
	if b.kind == object.KindResource {
		r.Kind = object.InstanceKind(b.typeName)
	}
	return r
}

// localAddress returns the address of the block within its file.
func (b *block) localAddress() string { return string(b.ref().Kind) + "." + b.label }

func (b *block) address() string {
	if b.inModule {
		return "module.parts." + b.localAddress()
	}
	return b.localAddress()
}

// movedFrom records that the block had another address. A block that returns to an earlier address
// keeps only its last one, since moved blocks must not form a cycle.
func (b *block) movedFrom(address string) {
	if slices.Contains(b.formers, b.address()) {
		b.formers = nil
	}
	b.formers = append(b.formers, address)
}

func (b *block) is(kinds ...object.Kind) bool { return slices.Contains(kinds, b.kind) }

// runs reports whether the block leads to pods.
func (b *block) runs() bool { return b.kind.HasPods() || b.is(object.KindResource) }

func (b *block) hasData() bool { return b.is(object.KindConfigMap, object.KindSecret) }

// project is the configurations of all stacks.
type project struct {
	configs  []*config
	full     bool     // see profile
	released []*block // blocks that stacks have given up without destroying their objects
}

func newProject() *project {
	return &project{configs: []*config{{stack: "a"}, {stack: "b"}, {stack: "c"}}}
}

func (p *project) clone() *project {
	out := &project{full: p.full, released: slices.Clone(p.released)}
	for _, c := range p.configs {
		out.configs = append(out.configs, c.clone())
	}
	return out
}

// blocks returns the blocks of all stacks.
func (p *project) blocks() []*block {
	var out []*block
	for _, c := range p.configs {
		out = append(out, c.blocks...)
	}
	return out
}

// find returns a block, and whether c declares it. c may be a branch of one of the project's
// configurations.
func (p *project) find(c *config, match func(*block) bool) (b *block, own bool) {
	if i := slices.IndexFunc(c.blocks, match); i >= 0 {
		return c.blocks[i], true
	}
	for _, other := range p.configs {
		if i := slices.IndexFunc(other.blocks, match); i >= 0 && other.stack != c.stack {
			return other.blocks[i], false
		}
	}
	return nil, false
}
