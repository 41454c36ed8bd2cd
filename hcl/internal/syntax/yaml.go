package syntax

import (
	"github.com/hashicorp/hcl/v2"
	"go.yaml.in/yaml/v3"

	"github.com/berthdev/berth/cluster/yamlfile"
	"github.com/berthdev/berth/hcl/internal/diag"
)

// Variable files in YAML hold secrets, so no message about them quotes a value or a nested key.

// yamlAliasValues is how many values all aliases of a variable file may stand for.
const yamlAliasValues = 100_000

// YAMLEntry is a key at the top of a YAML file, with its value.
type YAMLEntry struct {
	Name            string
	NameAt, ValueAt hcl.Range
	file            *yamlFile
	node            *yaml.Node
}

// yamlFile is a parsed file.
type yamlFile struct {
	src     *Source
	aliased map[*yaml.Node]bool // an alias refers to these
}

// ParseYAML returns the entries of a file in UTF-8 that has one mapping, or its first mistake.
func ParseYAML(s *Source) ([]YAMLEntry, *hcl.Diagnostic) {
	f := &yamlFile{src: s}
	parsed, m := yamlfile.Parse(s.Data, yamlfile.Options{AliasValues: yamlAliasValues})
	switch {
	case m != nil:
		return nil, f.wrong(&yaml.Node{Line: m.Line, Column: m.Column}, "%s", m.Detail)
	case len(parsed.Documents) == 0:
		return nil, nil
	case len(parsed.Documents) > 1:
		return nil, f.wrong(parsed.Documents[1], "Another document begins here, and a variable file has only one. Remove the line with ---, or pass each document as a file of its own.")
	}
	top := parsed.Documents[0].Content[0]
	if top.Kind != yaml.MappingNode {
		return nil, f.wrong(top, "A variable file in YAML has lines NAME: VALUE, with a space after the colon.")
	}
	f.aliased = parsed.Aliased
	var out []YAMLEntry
	for _, p := range yamlfile.Pairs(top) {
		out = append(out, YAMLEntry{Name: p.Key.Value, NameAt: f.at(p.Key), ValueAt: f.at(p.Value), file: f, node: p.Value})
	}
	return out, nil
}

func (f *yamlFile) at(n *yaml.Node) hcl.Range {
	p := hcl.Pos{Line: n.Line, Column: n.Column, Byte: int(f.src.lineOffset(n.Line))} // the parser has no offsets
	return hcl.Range{Filename: f.src.Name, Start: p, End: p}
}

// lineOffset returns where a line begins, or the end of the file if it has fewer lines.
func (s *Source) lineOffset(line int) int32 {
	if end := s.Pos(int32(len(s.Data))); line > end.Line {
		return int32(end.Byte)
	}
	return s.line[max(line, 1)-1]
}

func (f *yamlFile) wrong(n *yaml.Node, detail string, args ...any) *hcl.Diagnostic {
	return diag.At(f.at(n), "Invalid YAML", detail, args...)
}
