package input

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/berthdev/berth/cluster/textfile"
	"github.com/berthdev/berth/cluster/yamlfile"
)

// MaxSize is the size of the largest file that is read.
const MaxSize = 64 << 20

// MaxAliasValues returns how many values the aliases of a file may stand for. The limit grows with
// the file, so that the cost stays linear in its size.
func MaxAliasValues(size int) int { return max(100_000, size) }

// Error is a mistake in the input that prevents the conversion.
type Error struct {
	Summary, Detail string
	File            string
	Line            int // 0 if unknown
}

func (e *Error) Error() string { return fmt.Sprintf("%s:%d: %s", e.File, e.Line, e.Detail) }

// Errorf returns an error at the node.
func (n *Node) Errorf(summary, detail string, args ...any) *Error {
	return &Error{Summary: summary, Detail: fmt.Sprintf(detail, args...), File: n.File, Line: n.Line}
}

// File is a parsed file.
type File struct {
	Name      string // as it is shown
	Text      []byte // in UTF-8
	Documents []*Node
}

// Open parses the file at a path.
func Open(path, name string) (*File, error) {
	text, err := OpenText(path, name)
	if err != nil {
		return nil, err
	}
	return Parse(text, name)
}

// OpenText returns the text of the file at a path, like ReadText.
func OpenText(path, name string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, unreadable(name, err)
	}
	defer f.Close()
	return ReadText(f, name)
}

// ReadText returns a text in UTF-8 with line feeds, however it was saved.
func ReadText(r io.Reader, name string) ([]byte, error) {
	b, err := io.ReadAll(io.LimitReader(r, MaxSize+1))
	switch {
	case err != nil:
		return nil, unreadable(name, err)
	case len(b) > MaxSize:
		return nil, &Error{Summary: "File too large", File: name, Detail: fmt.Sprintf("The limit is %d MiB. Convert the applications one at a time.", MaxSize>>20)}
	}
	text, err := textfile.Plain(b)
	if wrong := new(textfile.Error); errors.As(err, &wrong) {
		return nil, &Error{Summary: "Invalid encoding", File: name, Line: lineAt(b, wrong.Offset), Detail: wrong.Detail}
	}
	return text, err
}

func unreadable(name string, err error) error {
	if e := new(fs.PathError); errors.As(err, &e) {
		err = e.Err
	}
	return &Error{Summary: "Cannot read the file", File: name, Detail: fmt.Sprintf("%s: %v.", name, err)}
}

func lineAt(text []byte, offset int) int {
	return 1 + bytes.Count(text[:min(offset, len(text))], []byte("\n"))
}

// helmAction matches an action of a Helm template outside comments.
var helmAction = regexp.MustCompile(`(?m)^[^#\n]*(\{\{-?\s*(?:[^}\n]*\.(?:Values|Release|Chart|Capabilities|Files)\b|(?:include|template|define|toYaml|tpl)\b))`)

// IsHelmTemplate reports whether a text has an action of a Helm template.
func IsHelmTemplate(text string) bool { return helmAction.MatchString(text) }

// HelmError is the error about a template that was not rendered.
func HelmError(file string, line int) *Error {
	return &Error{Summary: "Unrendered Helm template", File: file, Line: line,
		Detail: "Berth converts manifests, not charts. Render the chart first: helm template NAME CHART | berth convert - --out DIR"}
}

// Parse reads YAML or JSON in UTF-8. Empty documents are left out.
func Parse(text []byte, name string) (*File, error) {
	parsed, m := yamlfile.Parse(asYAML(text), yamlfile.Options{AliasValues: MaxAliasValues(len(text)), Repetitions: true})
	if m != nil {
		if at := helmAction.FindSubmatchIndex(text); at != nil && lineAt(text, at[2]) <= m.Line+1 {
			return nil, HelmError(name, lineAt(text, at[2]))
		}
		summary := "Invalid YAML"
		if strings.HasPrefix(m.Detail, "This key is in line") {
			summary = "Duplicate key"
		}
		return nil, &Error{Summary: summary, File: name, Line: m.Line, Detail: m.Detail}
	}
	f := &File{Name: name, Text: text}
	for _, doc := range parsed.Documents {
		holder := &Node{Kind: List, File: name}
		n := holder.addYAML("", doc.Content[0], doc.Content[0].Line)
		n.Parent = nil
		f.Documents = append(f.Documents, n)
	}
	return f, nil
}

// addYAML adds a copy of a YAML node in which aliases and merge keys are resolved.
func (n *Node) addYAML(key string, y *yaml.Node, line int) *Node {
	var c *Node
	switch y = yamlfile.Resolved(y); {
	case y.Kind == yaml.MappingNode:
		c = n.Add(key, Mapping, "")
		for _, p := range yamlfile.Pairs(y) {
			c.addYAML(p.Key.Value, p.Value, p.Key.Line)
		}
	case y.Kind == yaml.SequenceNode:
		c = n.Add(key, List, "")
		for _, item := range y.Content {
			c.addYAML("", item, item.Line)
		}
	case y.Tag == "!!null":
		c = n.Add(key, Null, "")
	default:
		c = n.Add(key, Scalar, y.Value)
	}
	c.Line = line
	return c
}
