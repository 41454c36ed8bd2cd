package hcl

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/hashicorp/hcl/v2"

	"github.com/berthdev/berth/hcl/internal/diag"
	"github.com/berthdev/berth/hcl/internal/funcs"
	"github.com/berthdev/berth/hcl/internal/syntax"
)

// library has the source directories of modules, each parsed once for all instances. It is filled
// before the evaluation and then only read.
type library struct {
	typeDirs  []string // of the resource types that it declares
	root      string   // directory of the configuration
	shown     string   // the same as the user gave it
	dirs      map[string]*directory
	files     map[string][]byte
	labels    map[string]string // file names in ranges -> their names relative to the configuration
	reader    reader            // for data blocks
	current   reader            // for references to fields in ignore_changes
	declared  addresses         // the objects of the stack, for the same
	originals funcs.Originals   // texts that file() has read
	fetched   func(string) (Fetched, error)
	trusted   []string      // the roots of the fetched modules that have Trusted
	choose    sourceChooser // nil: all choices are read
	overlay   overlay
	types     map[string]*resourceType // by name
	texts     typeFiles                // of a resource type, in place of directories; nil for configurations
	mentions  sync.Map                 // *body -> []mention, shared by all instances
	variables sync.Map                 // *block -> *variable without its value, likewise
}

// directory is the source of a module.
type directory struct {
	path      string // absolute and without symbolic links
	root      string // root of the fetched module that contains it; empty if it is a local directory
	rel       string // relative to the configuration: path.module
	shown     string
	bodies    []syntax.Body
	variables map[string]*syntax.Block
	outputs   map[string]*syntax.Block
	sources   map[*syntax.Block]*directory // directories of its module blocks
}

// read parses all modules of the configuration.
func (l *library) read(top *directory) hcl.Diagnostics {
	var diags hcl.Diagnostics
	l.dirs[top.path] = top
	for level := []*directory{top}; len(level) > 0; {
		var next []*directory
		for _, d := range level {
			for _, k := range d.blocks("module") {
				sources, problem := l.sourcesToRead(d, k)
				if problem != nil {
					diags = append(diags, problem)
				}
				for _, text := range sources {
					if found, fresh, problem := l.source(d, k, text); problem != nil {
						diags = append(diags, problem)
					} else if d.sources[k] = found; fresh {
						next = append(next, found)
					}
				}
			}
		}
		wrongs := make([]hcl.Diagnostics, len(next))
		texts := make([][]*syntax.Source, len(next))
		parallel(len(next), func(i int) { texts[i], wrongs[i] = next[i].parse(l) })
		for i := range next {
			diags = append(diags, wrongs[i]...)
			for _, s := range texts[i] {
				l.files[s.Name] = s.Data
				l.labels[s.Name] = next[i].rel + "/" + filepath.Base(s.Name)
			}
		}
		level = next
	}
	if !diags.HasErrors() {
		diags = append(diags, l.circle(top, nil, map[*directory]bool{})...)
	}
	return diags
}

// moduleDirs returns the directories of all modules and resource types.
func (l *library) moduleDirs() []string {
	modules := slices.DeleteFunc(keys(l.dirs), func(path string) bool { return path == l.root })
	return slices.Concat(modules, l.typeDirs)
}

// blocks returns the top-level blocks of some kinds.
func (d *directory) blocks(kinds ...string) []*syntax.Block {
	var out []*syntax.Block
	for i := range d.bodies {
		for j := range d.bodies[i].Blocks {
			if k := &d.bodies[i].Blocks[j]; slices.Contains(kinds, k.Kind) {
				out = append(out, k)
			}
		}
	}
	return out
}

// source returns the directory of a source of a module block.
func (l *library) source(from *directory, k *syntax.Block, text string) (*directory, bool, *hcl.Diagnostic) {
	src, a := k.Body.Src, k.Body.Attr("source")
	path, root, problem := l.place(from, src, a, text)
	if problem != nil {
		return nil, false, problem
	}
	if d := l.dirs[path]; d != nil {
		return d, false, nil
	}
	rel, err := filepath.Rel(l.root, path)
	if err != nil {
		return nil, false, diag.At(src.Range(a.ExprAt), "No such module", "%v.", err)
	}
	d := &directory{path: path, root: root, rel: filepath.ToSlash(rel), shown: filepath.Join(l.shown, rel)}
	l.dirs[path] = d
	return d, true, nil
}

// parse parses the files of a directory.
func (d *directory) parse(l *library) ([]*syntax.Source, hcl.Diagnostics) {
	var sources []*syntax.Source
	var diags hcl.Diagnostics
	if l.texts != nil {
		sources = l.texts.sources(d.path, d.shown)
	} else {
		sources, diags = sourcesOf(d.path, d.shown, l.overlay)
	}
	d.sources = map[*syntax.Block]*directory{}
	for _, s := range sources {
		b, wrongs := parse(s, strings.HasSuffix(s.Name, ".json"))
		diags = append(diags, wrongs...)
		d.bodies = append(d.bodies, b)
	}
	d.list()
	return sources, diags
}

// list finds the variables and outputs of a module.
func (d *directory) list() {
	d.variables, d.outputs = map[string]*syntax.Block{}, map[string]*syntax.Block{}
	for i := range d.bodies {
		for j := range d.bodies[i].Blocks {
			k := &d.bodies[i].Blocks[j]
			switch {
			case len(k.Labels) != 1:
			case k.Kind == "variable":
				d.variables[k.Labels[0]] = k
			case k.Kind == "output":
				d.outputs[k.Labels[0]] = k
			}
		}
	}
}

// circle reports modules that contain themselves, with all module blocks in the circle.
func (l *library) circle(d *directory, trail []*syntax.Block, done map[*directory]bool) hcl.Diagnostics {
	var diags hcl.Diagnostics
	done[d] = false // being visited
	for _, k := range d.blocks("module") {
		to := d.sources[k]
		way := append(slices.Clip(trail), k)
		finished, seen := done[to]
		if !seen {
			diags = append(diags, l.circle(to, way, done)...)
			continue
		}
		if finished {
			continue
		}
		var lines []string
		for _, b := range way {
			lines = append(lines, "  "+calledAt(b))
		}
		diags = append(diags, diag.At(k.Body.Src.Range(k.Head), "Cycle of modules", "The directory %s includes itself as a module:\n%s\nRemove one of these module blocks.",
			filepath.ToSlash(to.shown), strings.Join(lines, "\n")))
	}
	done[d] = true
	return diags
}

// calledAt returns a module block with its place.
func calledAt(k *syntax.Block) string {
	s := k.Body.Src
	return fmt.Sprintf("module.%s at %s:%d", strings.Join(k.Labels, "."), s.Name, s.Line(k.Head.Start))
}

// mentions returns the references in a block; those of modules are cached for all instances.
func (r *run) mentions(b *syntax.Body) []mention {
	if r.parent == nil {
		return mentionsOf(b, nil, nil)
	}
	if m, ok := r.lib.mentions.Load(b); ok {
		return m.([]mention)
	}
	m := mentionsOf(b, nil, nil)
	r.lib.mentions.Store(b, m)
	return m
}

// parse parses a configuration file.
func parse(s *syntax.Source, json bool) (syntax.Body, hcl.Diagnostics) {
	if json {
		return syntax.ParseJSON(s, fileShape())
	}
	return syntax.Parse(s)
}
