package lsp

import (
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/hashicorp/hcl/v2/hclsyntax"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/hcl"
)

var functions = sync.OnceValue(hcl.Functions)

// place is the position of the cursor in the outline.
type place struct {
	node   *node      // the block whose body contains it
	attr   *attribute // the attribute whose value contains it; nil where an attribute or block begins
	head   *node      // the block whose head contains it
	quoted span       // the quoted text that contains it; start is -1 if there is none
	silent bool       // in a comment or a heredoc: no completions
}

func (o *outline) place(at int) place {
	p := place{node: o.root, quoted: span{-1, -1}}
descend:
	for {
		for _, b := range p.node.blocks {
			switch {
			case b.body.start >= 0 && b.body.holds(at):
				p.node = b
				continue descend
			case at > b.kindAt.end && at <= b.head.end:
				p.head = b
			}
		}
		break
	}
	for i := range p.node.attrs {
		if a := &p.node.attrs[i]; a.value.holds(at) {
			p.attr = a
		}
	}
	from := 0
	if p.attr != nil {
		from = p.attr.value.start
	}
	first, _ := slices.BinarySearchFunc(o.tokens, from, func(t hclsyntax.Token, at int) int { return t.Range.Start.Byte - at })
	var open []hclsyntax.TokenType
	for _, t := range o.tokens[first:] {
		s := spanOf(t)
		if t.Type == hclsyntax.TokenComment && s.start < at && at < s.end {
			p.silent = true
		}
		if s.start >= at {
			break
		}
		if p.attr == nil {
			continue
		}
		open = follow(open, t.Type)
		inText := len(open) > 0 && open[len(open)-1] == hclsyntax.TokenOQuote
		switch {
		case inText && t.Type == hclsyntax.TokenOQuote:
			p.quoted = span{s.end, s.end}
		case inText && p.quoted.start >= 0:
			p.quoted.end = s.end
		case !inText:
			p.quoted = span{-1, -1}
		}
	}
	if len(open) > 0 && open[len(open)-1] == hclsyntax.TokenOHeredoc {
		p.silent = true
	}
	return p
}

// step is one part of a reference: a name, or an index in brackets.
type step struct {
	name  string
	index bool
}

var (
	reference = regexp.MustCompile(`[A-Za-z_][\w-]*(?:\.[\w-]*|\[[^\[\]]*\])*$`)
	parts     = regexp.MustCompile(`[\w-]+|\.[\w-]*|\[[^\[\]]*\]`)
	wordEnd   = regexp.MustCompile(`^[\w-]*`)
)

// referenceAt returns the reference that ends at an offset: the steps before the last one, and the
// span of the last one, which may be empty.
func referenceAt(src []byte, at int) (before []step, last span) {
	line := string(src[strings.LastIndexByte(string(src[:at]), '\n')+1 : at])
	found := reference.FindString(line)
	if found == "" || strings.HasSuffix(found, "]") {
		return nil, span{at, at}
	}
	all := parts.FindAllString(found, -1)
	for _, s := range all[:len(all)-1] {
		before = append(before, stepOf(s))
	}
	return before, span{at - len(strings.TrimPrefix(all[len(all)-1], ".")), at}
}

func stepOf(s string) step {
	if strings.HasPrefix(s, "[") {
		return step{strings.Trim(s, `[]"`), true}
	}
	return step{strings.TrimPrefix(s, "."), false}
}

// member is a possible next part of a reference.
type member struct {
	name, detail, doc string
	kind              int
	file              string // file with its declaration; may be empty
	at                span
}

// scope has the names that expressions in one directory can refer to.
type scope struct {
	w     *workspace
	dir   string
	files map[string]*outline
}

func (w *workspace) scope(dir string) *scope { return &scope{w, dir, w.directory(dir)} }

// blocks calls f for every top-level block, ordered by file and line.
func (s *scope) blocks(f func(file string, o *outline, n *node)) {
	for _, file := range slices.Sorted(maps.Keys(s.files)) {
		for _, n := range s.files[file].root.blocks {
			f(file, s.files[file], n)
		}
	}
}

// declared returns the blocks of a kind by their last name.
func (s *scope) declared(kind string, names int, describe func(o *outline, n *node) (detail, doc string), icon int) []member {
	var out []member
	s.blocks(func(file string, o *outline, n *node) {
		if n.kind == kind && len(n.labels) == names && n.label(names-1) != "" {
			detail, doc := describe(o, n)
			out = append(out, member{name: n.label(names - 1), detail: detail, doc: doc, kind: icon, file: file, at: n.head})
		}
	})
	return out
}

// written returns the text of an attribute, or "".
func (o *outline) written(n *node, name string) string {
	a := n.attr(name)
	if a == nil {
		return ""
	}
	return strings.TrimSpace(string(o.src[a.value.start:min(a.value.end, len(o.src))]))
}

func (s *scope) variables() []member {
	return s.declared("variable", 1, func(o *outline, n *node) (string, string) {
		doc := strings.Trim(o.written(n, "description"), `"`)
		if def := o.written(n, "default"); def != "" && o.written(n, "sensitive") != "true" {
			doc = strings.TrimSpace(doc + "\n\nDefault: `" + firstLine(def) + "`.")
		}
		return o.written(n, "type"), doc
	}, kindVariable)
}

func firstLine(text string) string {
	line, rest, more := strings.Cut(text, "\n")
	if more && rest != "" {
		return line + " …"
	}
	return line
}

func (s *scope) locals() []member {
	var out []member
	s.blocks(func(file string, o *outline, n *node) {
		if n.kind != "locals" {
			return
		}
		for i := range n.attrs {
			out = append(out, member{name: n.attrs[i].name, detail: firstLine(o.written(n, n.attrs[i].name)), kind: kindVariable, file: file, at: n.attrs[i].at})
		}
	})
	return out
}

// module returns the scope of a module's directory; nil if it is remote.
func (s *scope) module(o *outline, n *node) *scope {
	source := strings.Trim(o.written(n, "source"), `"`)
	if strings.HasPrefix(source, "berth:") && s.w.modules != nil {
		if dir := s.w.modules(s.dir, source); dir != "" {
			return s.w.scope(dir)
		}
	}
	if !strings.HasPrefix(source, "./") && !strings.HasPrefix(source, "../") {
		return nil
	}
	return s.w.scope(filepath.Join(s.dir, filepath.FromSlash(source)))
}

func (s *scope) outputs() []member {
	return s.declared("output", 1, func(o *outline, n *node) (string, string) {
		return firstLine(o.written(n, "value")), strings.Trim(o.written(n, "description"), `"`)
	}, kindField)
}

func (s *scope) moduleMembers(name string) []member {
	var out []member
	s.blocks(func(_ string, o *outline, n *node) {
		if n.kind == "module" && n.label(0) == name {
			if m := s.module(o, n); m != nil {
				out = m.outputs()
			}
		}
	})
	return out
}

func plain(icon int, names ...string) []member {
	var out []member
	for _, n := range names {
		out = append(out, member{name: n, kind: icon})
	}
	return out
}

// members returns the possible next parts of a reference.
func (s *scope) members(before []step, in *node) []member {
	if len(before) == 0 {
		return s.roots(in)
	}
	root, rest := before[0].name, before[1:]
	switch root {
	case "var", "local", "module":
		return s.values(root, rest)
	case "path":
		return plain(kindField, "module", "root", "cwd")
	case "berth":
		return plain(kindField, "stack", "namespace")
	case "count":
		return plain(kindField, "index")
	case "each":
		return plain(kindField, "key", "value")
	case "plan":
		top, workload := hcl.ForeseenNames()
		switch {
		case len(rest) == 0:
			return plain(kindField, top...)
		case len(rest) == 1:
			return s.objects(rest[0].name)
		}
		return plain(kindField, workload...)
	case "self":
		if inContainer(in) {
			return selfMembers(rest)
		}
		if k := kindOf(outermost(in)); k != nil {
			return attributesOf(*k, rest)
		}
		return nil
	case "data":
		return s.data(rest)
	case string(object.KindResource):
		return s.resources(rest)
	}
	if d := iterated(in, root); d {
		return plain(kindField, "key", "value")
	}
	if root == "image" {
		return s.images(rest)
	}
	k, ok := object.Info(object.Kind(root))
	switch {
	case !ok || !k.Declared:
		return nil
	case len(rest) == 0:
		return s.objects(root)
	}
	return attributesOf(k, rest[1:])
}

// values returns members of values other than objects.
func (s *scope) values(root string, rest []step) []member {
	switch {
	case root == "module" && len(rest) == 0:
		return s.declared("module", 1, func(o *outline, n *node) (string, string) { return o.written(n, "source"), "" }, kindModule)
	case root == "module" && (len(rest) == 1 || len(rest) == 2 && rest[1].index):
		return s.moduleMembers(rest[0].name)
	case len(rest) > 0: // inside a value, whose type is unknown here
		return nil
	case root == "var":
		return s.variables()
	}
	return s.locals()
}

func (s *scope) objects(kind string) []member {
	return s.declared(kind, 1, func(*outline, *node) (string, string) { return kind, "" }, kindReference)
}

// images returns the members for image.NAME.
func (s *scope) images(rest []step) []member {
	switch {
	case len(rest) == 0:
		return s.objects("image")
	case len(rest) == 1, len(rest) == 2 && rest[1].index:
		return []member{{name: "ref", kind: kindField, detail: "string", doc: "Name and tag of the image. The tag is a hash of its source."}}
	}
	return nil
}

// data returns the members for data.KIND.NAME.
func (s *scope) data(rest []step) []member {
	if len(rest) == 0 {
		kinds := map[string]bool{}
		s.blocks(func(_ string, _ *outline, n *node) {
			if n.kind == "data" && len(n.labels) == 2 {
				kinds[n.label(0)] = true
			}
		})
		return plain(kindStruct, slices.Sorted(maps.Keys(kinds))...)
	}
	kind := rest[0].name
	if len(rest) == 1 {
		var out []member
		s.blocks(func(file string, _ *outline, n *node) {
			if n.kind == "data" && len(n.labels) == 2 && n.label(0) == kind {
				out = append(out, member{name: n.label(1), detail: "data " + kind, kind: kindReference, file: file, at: n.head})
			}
		})
		return out
	}
	if k, ok := object.Info(object.Kind(kind)); ok {
		return attributesOf(k, rest[2:])
	}
	return nil
}

// attributesOf returns the members of an object: the fields of its spec, and those of all objects.
func attributesOf(k object.KindInfo, rest []step) []member {
	if len(rest) > 0 && rest[0].index {
		rest = rest[1:] // of count or for_each
	}
	g := grammar(object.KindBody(k).Elements)
	names := hcl.AttributesOf(k)
	for len(rest) > 0 {
		e := g.find(rest[0].name)
		if e == nil || e.Body == nil || names != nil && !slices.Contains(names, e.Name) {
			return nil
		}
		rest, names, g = rest[1:], nil, grammar(e.Body.Elements)
		if len(rest) > 0 && (len(e.Labels) > 0 || rest[0].index) {
			rest = rest[1:] // the name of the block
		}
	}
	if names == nil {
		for i := range g {
			names = append(names, g[i].Name)
		}
	}
	var out []member
	for _, name := range names {
		m := member{name: name, kind: kindField}
		if e := g.find(name); e != nil {
			m.detail, m.doc = e.PlainType(), describe(e)
		} else if name == "host" {
			m.detail, m.doc = "string", "The name by which pods reach it."
		} else if name == "name" {
			m.detail, m.doc = "string", "Name of the object."
		}
		out = append(out, m)
	}
	return out
}

// inContainer reports whether a block is a container of a pod.
func inContainer(n *node) bool {
	return n != nil && (n.kind == "container" || n.kind == "init" || n.kind == "content" && n.parent != nil && (n.parent.label(0) == "container" || n.parent.label(0) == "init"))
}

// selfMembers returns the values of self in a pod.
func selfMembers(rest []step) []member {
	if len(rest) > 0 {
		return nil // the labels of nodes are not in the configuration
	}
	var out []member
	for _, x := range object.PlaceholderDocs {
		out = append(out, member{name: x.Name, detail: "string", doc: x.Doc, kind: kindField})
	}
	return out
}

// outermost returns the top-level block that contains a block.
func outermost(n *node) *node {
	for n.parent != nil && n.parent.parent != nil {
		n = n.parent
	}
	return n
}

// iterated reports whether a surrounding dynamic block names its element so.
func iterated(n *node, name string) bool {
	for ; n != nil; n = n.parent {
		if n.kind == "dynamic" && n.label(0) == name {
			return true
		}
	}
	return false
}

// roots returns the names that an expression can begin with.
func (s *scope) roots(in *node) []member {
	out := []member{
		{name: "var", kind: kindKeyword, doc: "Variables of this directory."}, {name: "local", kind: kindKeyword, doc: "Values of locals blocks."},
		{name: "module", kind: kindKeyword, doc: "Outputs of modules."}, {name: "data", kind: kindKeyword, doc: "Objects of other stacks."},
		{name: "path", kind: kindKeyword, doc: "Directories: of this module, of the configuration, and where berth was started."},
		{name: "berth", kind: kindKeyword, doc: "The stack and its namespace."},
	}
	for n := in; n != nil; n = n.parent {
		switch {
		case n.kind == "precondition", n.kind == "postcondition", n.kind == "assert":
			out = append(out, member{name: "plan", kind: kindKeyword, doc: "Values of the forecast."})
			if n.kind == "postcondition" {
				out = append(out, member{name: "self", kind: kindKeyword, doc: "The object in its desired state."})
			}
		case n == in && inContainer(n):
			out = append(out, member{name: "self", kind: kindKeyword, doc: "The pod, in env, command and args: the node inserts its values."})
		case n.kind == "dynamic" && n.label(0) != "":
			out = append(out, member{name: n.label(0), kind: kindKeyword, doc: "The element for which the block is repeated."})
		}
		if n.attr("for_each") != nil && n.kind != "dynamic" {
			out = append(out, member{name: "each", kind: kindKeyword, doc: "The element for which this is repeated."})
		}
		if n.attr("count") != nil {
			out = append(out, member{name: "count", kind: kindKeyword, doc: "count.index is the number of this instance, from 0."})
		}
	}
	if len(s.objects("image")) > 0 {
		out = append(out, member{name: "image", kind: kindKeyword, doc: "Images that this configuration builds."})
	}
	kinds := map[string]bool{}
	s.blocks(func(_ string, _ *outline, n *node) {
		if n.kind != "data" && kindOf(n) != nil && (len(n.labels) == 1 || n.kind == string(object.KindResource)) {
			kinds[n.kind] = true
		}
	})
	for _, k := range slices.Sorted(maps.Keys(kinds)) {
		info, _ := object.Info(object.Kind(k)) // kindOf has found it
		out = append(out, member{name: k, kind: kindStruct, doc: info.Doc})
	}
	return out
}

// grammar returns what is valid in a body, including the inputs of modules.
func (s *scope) grammar(file string, n *node) grammar {
	if n.parent == nil && strings.HasSuffix(file, ".hclvars") {
		return inputs(s.variables())
	}
	g := grammarOf(n)
	if n.kind == "module" && n.parent != nil && n.parent.parent == nil {
		if m := s.module(s.files[file], n); m != nil {
			g = append(slices.Clone(g), inputs(m.variables())...)
		}
	}
	if n.kind == string(object.KindResource) && n.parent != nil && n.parent.parent == nil {
		g = append(slices.Clone(g), inputs(s.resourceType(n.label(0)).variables())...)
	}
	return g
}

func inputs(variables []member) grammar {
	var g grammar
	for _, v := range variables {
		e := attributeOf(v.name, v.detail, v.doc)
		g = append(g, e)
	}
	return g
}
