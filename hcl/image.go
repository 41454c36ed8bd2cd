package hcl

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/zclconf/go-cty/cty"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/hcl/internal/decode"
	"github.com/berthdev/berth/hcl/internal/diag"
	"github.com/berthdev/berth/hcl/internal/syntax"
)

// Image is one instance of an image block. It describes a build, which this package never runs.
type Image struct {
	Stack   string
	Address string // module.shop["eu"].image.api
	Range   *object.Range
	// Repository is the name without a tag: Push, or else berth.invalid/shop-eu/api.
	Repository string
	Ref        string // the result of Options.ImageRef

	Context, Dockerfile string // absolute paths, which may not exist
	Target              string
	Args                map[string]string
	Secrets             map[string]object.Sensitive
	Platforms           []string // sorted; empty: those of the nodes
	Push                string
	// Shipped means that the block is in a module that is part of the program.
	Shipped bool

	// Directories are those of the configuration, which comes first, and of its modules and resource types.
	Directories []string
	// VariableFiles are the files from which the configuration has read variables.
	VariableFiles []string
}

// imageBlock is an image block in one instance of a module.
type imageBlock struct {
	node
	name        string
	blk         *syntax.Block
	each, count *syntax.Attribute
	instances   []Image
}

var imageAttributes = []string{"args", "context", "count", "dockerfile", "enabled", "for_each", "platforms", "push", "secrets", "target"}

func (b *imageBlock) repeated() bool { return b.each != nil || b.count != nil }

func (r *run) readImage(k *syntax.Block) {
	if !r.named(k, "image") {
		return
	}
	src, name := k.Body.Src, k.Labels[0]
	if !hclsyntax.ValidIdentifier(name) {
		r.wrong(src, k.LabelsAt[0], "Invalid name", "The name of an image block must begin with a letter and contain only letters, digits, underscores and hyphens.")
		return
	}
	if before := r.images[name]; before != nil {
		r.duplicate(k, before.blk, "image \""+name+"\"")
		return
	}
	b := &imageBlock{name: name, blk: k, each: k.Body.Attr("for_each"), count: k.Body.Attr("count")}
	b.node = node{address: r.prefix + "image." + name, src: src, at: k.Head, body: &k.Body, value: cty.DynamicVal}
	b.diags = checkImageBody(k)
	b.failed = b.diags.HasErrors()
	b.eval = func(*node) { r.evaluateImage(b) }
	r.images[name] = b
}

// checkImageBody reports unknown and missing parts of an image block.
func checkImageBody(k *syntax.Block) (diags hcl.Diagnostics) {
	src := k.Body.Src
	for i := range k.Body.Attrs {
		if a := &k.Body.Attrs[i]; !slices.Contains(imageAttributes, a.Name) {
			hint := diag.Hint(a.Name, imageAttributes, "There are: "+strings.Join(imageAttributes, ", ")+".")
			diags = append(diags, diag.At(src.Range(a.NameAt), "Unknown attribute", "An image block has no attribute %q.%s", a.Name, hint))
		}
	}
	for i := range k.Body.Blocks {
		b := &k.Body.Blocks[i]
		diags = append(diags, diag.At(src.Range(b.Head), "Unknown block", "An image block accepts only NAME = VALUE attributes, not the block %q.", b.Kind))
	}
	if len(diags) == 0 && k.Body.Attr("context") == nil {
		diags = append(diags, diag.At(src.Range(k.Head), "Missing attribute", "An image block needs the directory to build from: context = \"./DIR\"."))
	}
	return diags
}

// resolveImage resolves image.NAME.ref.
func (r *run) resolveImage(n *node, t hcl.Traversal) *hcl.Diagnostic {
	name, nameAt, _ := syntax.Step(t, 1)
	b := r.images[name]
	if b == nil && r.resource != nil && len(r.home.blocks("image")) > 0 { // the block was refused
		n.failed = true
		n.broken = append(n.broken, syntax.SpanOf(t.SourceRange()))
		return nil
	}
	if b == nil {
		hint := diag.Hint(name, keys(r.images), "Declare it: image \""+name+"\" { context = \"./DIR\" }.")
		return diag.At(nameAt, "No such image", "There is no image %q in this configuration.%s", name, hint)
	}
	n.scope.images = append(n.scope.images, name)
	n.edges = append(n.edges, edge{to: &b.node, at: t.SourceRange()})

	attribute, at, found := syntax.Step(t, 2)
	if b.repeated() {
		if attribute == "ref" && len(t) == 3 {
			return diag.At(at, "Which one?", "image.%s has count or for_each. Choose one instance: image.%[1]s[KEY].ref.", name)
		}
		attribute, at, found = syntax.Step(t, 3)
	}
	if found && attribute != "ref" {
		return diag.At(at, "No such attribute", "An image has no attribute %q. Its name and tag are in the attribute ref.", attribute)
	}
	return nil
}

// evaluateImage finds the instances of a block and their refs.
func (r *run) evaluateImage(b *imageBlock) {
	if b.failed {
		return
	}
	ctx := r.context(&b.scope)
	work := &decode.Decoder{Address: b.address}
	reps := expand(b.blk, b.each, b.count, ctx, work)
	if len(work.Bad) == 0 {
		values := make([]cty.Value, len(reps))
		for i, rep := range reps {
			d := imageDecoder{run: r, block: b, ctx: rep.context(ctx), work: work}
			values[i] = cty.ObjectVal(map[string]cty.Value{"ref": d.instantiate(rep)})
		}
		b.value = valueOfInstances(b.each, b.count, reps, values)
	}
	b.diags = append(b.diags, work.Diags...)
	b.unknown = work.Unknown
	b.failed = work.Diags.HasErrors()
}

// instantiate adds an instance to the block and returns its ref. The ref is unknown if an attribute is.
func (d imageDecoder) instantiate(rep repetition) cty.Value {
	unknown := cty.UnknownVal(cty.String)
	problems := len(d.work.Bad)
	image := d.decode(rep)
	image.Shipped = slices.Contains(d.run.lib.trusted, d.run.home.root)
	d.checkRemote(image)
	if len(d.work.Bad) > problems {
		return unknown
	}
	options := &d.run.top().opts
	if options.ImageRef == nil {
		if options.Read == nil { // without a cluster, the result is not meant for a plan
			d.run.lib.reader.incomplete.Store(true)
		}
		return unknown
	}
	var err error
	if image.Ref, err = options.ImageRef(image); err != nil {
		d.work.Fail(d.block.src, d.block.at, nil, "Image not available", "%s", detailOf(err))
		return unknown
	}
	d.block.instances = append(d.block.instances, image)
	return cty.StringVal(image.Ref)
}

// top returns the run of the root configuration.
func (r *run) top() *run {
	for r.parent != nil {
		r = r.parent
	}
	return r
}

func (r *run) imageNodes() []*node {
	var out []*node
	for _, name := range keys(r.images) {
		out = append(out, &r.images[name].node)
	}
	return out
}

// allImages returns the images of a run and its modules.
func (r *run) allImages() []Image {
	var out []Image
	for _, b := range r.images {
		out = append(out, b.instances...)
	}
	for _, m := range r.instances() {
		out = append(out, m.allImages()...)
	}
	slices.SortFunc(out, func(a, b Image) int { return strings.Compare(a.Address, b.Address) })
	return out
}

var notInRepository = regexp.MustCompile(`[^a-z0-9]+`)

// repositoryPart converts a name to a path component of a repository. Different names may give the same
// component, since the tag identifies the source.
func repositoryPart(name string) string {
	const longest = 63
	part := notInRepository.ReplaceAllString(strings.ToLower(name), "-")
	part = part[:min(len(part), longest)]
	return cmp.Or(strings.Trim(part, "-"), "image")
}
