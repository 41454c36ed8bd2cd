// Package yamlfile parses YAML into nodes that are safe to walk, or names the cause of the first
// mistake. Files may hold secrets, so no message quotes a value or a key. It opens no files.
package yamlfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Limits of a file.
const (
	maxDepth     = 100      // levels of nesting
	maxAliasText = 64 << 20 // bytes of the values that all aliases stand for
)

// Mistake is a place in a file, and sentences with the cause and the cure.
type Mistake struct {
	Line, Column int
	Detail       string
}

func mistake(n *yaml.Node, detail string, args ...any) *Mistake {
	return &Mistake{Line: n.Line, Column: n.Column, Detail: fmt.Sprintf(detail, args...)}
}

// File is a parsed file.
type File struct {
	// Documents are the document nodes that are not empty.
	Documents []*yaml.Node
	// Aliased has the nodes that an alias refers to.
	Aliased map[*yaml.Node]bool

	options      Options
	values, text int // what the aliases stand for
}

// Options says what a file may have.
type Options struct {
	// AliasValues is how many values all aliases together may stand for.
	AliasValues int
	// Repetitions accepts a key that is repeated with the same scalar value, as templates produce it. The
	// nodes have it once.
	Repetitions bool
}

// Parse reads a text in UTF-8.
func Parse(text []byte, o Options) (*File, *Mistake) {
	f := &File{Aliased: map[*yaml.Node]bool{}, options: o}
	for d := yaml.NewDecoder(bytes.NewReader(text)); ; {
		doc := new(yaml.Node)
		switch err := d.Decode(doc); {
		case errors.Is(err, io.EOF):
			return f, nil
		case err != nil:
			return nil, syntaxError(text, err)
		case doc.Content[0].Tag == "!!null":
			continue
		}
		if m := f.check(doc.Content[0], 0, nil); m != nil {
			return nil, m
		}
		f.Documents = append(f.Documents, doc)
	}
}

var (
	parserError   = regexp.MustCompile(`^yaml: (?:line (\d+): )?(.*)`)
	unknownAnchor = regexp.MustCompile(`^unknown anchor '(.*)' referenced`)
	tabIndent     = regexp.MustCompile(`(?m)^ *\t[ \t]*[^ \t\r\n#]`)
)

// pasted has the mistakes of text from web pages, for which the parser names no cause.
var pasted = []struct{ text, detail string }{
	{"```", "This line has ```, as in Markdown. Remove it."},
	{":\u00a0", "This line has a no-break space after a colon. Type an ordinary space."},
}

// syntaxError converts an error of the parser. Only that about an unknown anchor quotes the file.
func syntaxError(text []byte, err error) *Mistake {
	line, problem := 1, "the text cannot be parsed"
	if m := parserError.FindStringSubmatch(err.Error()); m != nil {
		problem = m[2]
		if n, err := strconv.Atoi(m[1]); err == nil {
			line = n
		}
	}
	at := func(offset int) *yaml.Node {
		return &yaml.Node{Line: 1 + bytes.Count(text[:max(offset, 0)], []byte("\n")), Column: 1}
	}
	if m := unknownAnchor.FindStringSubmatch(problem); m != nil {
		return mistake(at(bytes.Index(text, []byte("*"+m[1]))), "A value that begins with * is an alias, and there is no anchor of this name. Write a string in quotation marks.")
	}
	if tab := tabIndent.FindIndex(text); tab != nil && (strings.Contains(problem, "tab character") || at(tab[0]).Line == line) {
		return mistake(at(tab[0]), "This line is indented with a tab, and YAML takes spaces only.")
	}
	for _, m := range pasted {
		if i := bytes.Index(text, []byte(m.text)); i >= 0 && at(i).Line <= line {
			return mistake(at(i), "%s", m.detail)
		}
	}
	return mistake(&yaml.Node{Line: line, Column: 1}, "In this line or after it: %s. Check the indentation, and write strings with special characters in quotation marks.", problem)
}

// check returns the first mistake in the structure below a node. It follows aliases, so that what reads
// the nodes later stays within the limits. alias is the outermost one that has led here, or nil.
func (f *File) check(n *yaml.Node, depth int, alias *yaml.Node) *Mistake {
	if alias != nil {
		f.values, f.text = f.values+1, f.text+len(n.Value)
	}
	switch {
	case alias != nil && (depth > maxDepth || f.values > f.options.AliasValues || f.text > maxAliasText):
		return mistake(alias, "This alias contains itself, or the aliases stand for too much: the limits are %d values, %d MiB and %d levels.", f.options.AliasValues, maxAliasText>>20, maxDepth)
	case depth > maxDepth:
		return mistake(n, "Values are nested more than %d levels deep.", maxDepth)
	case n.Kind == yaml.AliasNode:
		f.Aliased[n.Alias] = true
		if alias == nil {
			alias = n
		}
		return f.check(n.Alias, depth, alias)
	case n.Kind == yaml.MappingNode:
		if m := f.checkKeys(n); m != nil {
			return m
		}
	}
	for _, c := range n.Content {
		if m := f.check(c, depth+1, alias); m != nil {
			return m
		}
	}
	return nil
}

// checkKeys returns the first mistake in the keys of a mapping.
func (f *File) checkKeys(n *yaml.Node) *Mistake {
	seen := make(map[string]Pair, len(n.Content)/2)
	kept := n.Content[:0]
	for i := 0; i < len(n.Content); i += 2 {
		k, v := n.Content[i], n.Content[i+1]
		switch first, repeated := seen[k.Value]; {
		case k.Kind != yaml.ScalarNode:
			return mistake(k, "A key has to be a string. If this is a value that begins with {{, write it in quotation marks.")
		case repeated && f.options.Repetitions && v.Kind == yaml.ScalarNode && v.Tag == first.Value.Tag && v.Value == first.Value.Value:
			continue
		case repeated:
			return mistake(k, "This key is in line %d already. Remove one of them.", first.Key.Line)
		case k.Tag == "!!merge":
			for _, from := range merges(v) {
				if from.Kind != yaml.MappingNode {
					return mistake(k, "The key << takes a mapping, or a list of mappings.")
				}
			}
		}
		seen[k.Value], kept = Pair{k, v}, append(kept, k, v)
	}
	n.Content = kept
	return nil
}

// Pair is an entry of a mapping.
type Pair struct{ Key, Value *yaml.Node }

// Pairs returns the entries of a mapping of a File: its own, and then those that << adds.
func Pairs(n *yaml.Node) []Pair {
	out := make([]Pair, 0, len(n.Content)/2)
	var merged []Pair
	for i := 0; i < len(n.Content); i += 2 {
		k, v := n.Content[i], n.Content[i+1]
		if k.Tag != "!!merge" {
			out = append(out, Pair{k, v})
			continue
		}
		for _, from := range merges(v) {
			merged = append(merged, Pairs(from)...)
		}
	}
	if merged == nil {
		return out
	}
	seen := map[string]bool{}
	for _, p := range out {
		seen[p.Key.Value] = true
	}
	for _, p := range merged {
		if !seen[p.Key.Value] {
			out, seen[p.Key.Value] = append(out, p), true
		}
	}
	return out
}

// merges returns the nodes that the value of a key << names.
func merges(n *yaml.Node) []*yaml.Node {
	if n = Resolved(n); n.Kind != yaml.SequenceNode {
		return []*yaml.Node{n}
	}
	out := make([]*yaml.Node, len(n.Content))
	for i, c := range n.Content {
		out[i] = Resolved(c)
	}
	return out
}

// Resolved returns the node that an alias stands for, and any other node itself.
func Resolved(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}
