package draft

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/berthdev/berth/cmd/internal/convert/internal/input"
)

// NoteKind says what a note asks of the user.
type NoteKind string

// The kinds of notes, by decreasing importance.
const (
	Lost  NoteKind = "lost"  // behavior of the input is missing
	Value NoteKind = "value" // a variable needs a value
	Check NoteKind = "check" // the translation is a guess, or needs something outside the configuration
	Info  NoteKind = "info"  // something is left out that Berth does not need
)

// NoteKinds lists the kinds in the order of a report.
var NoteKinds = []NoteKind{Lost, Value, Check, Info}

// Note is a statement about a place in the input. It never quotes a value that may be secret.
type Note struct {
	Kind    NoteKind `json:"kind"`
	File    string   `json:"file"`
	Line    int      `json:"line"`
	Path    string   `json:"path"` // the keys that lead to the place
	Message string   `json:"message"`
	// Variable and Type describe the variable in a note of the kind Value.
	Variable string `json:"variable,omitempty"`
	Type     string `json:"type,omitempty"`
}

// Lost reports behavior that the configuration lacks. Like the other notes, it becomes a comment above
// the block, or at the top of the file if that is nil, and it marks the node as read.
func (c *Config) Lost(b *Block, at *input.Node, message string, args ...any) {
	c.note(Lost, b, at, message, args...)
	at.Done()
}

// Differs reports a translation whose difference an application could notice. That is a loss, but the node
// is not marked as read.
func (c *Config) Differs(b *Block, at *input.Node, message string, args ...any) {
	c.note(Lost, b, at, message, args...)
}

// Check reports a translation that the user should look at. It does not mark the node as read.
func (c *Config) Check(b *Block, at *input.Node, message string, args ...any) {
	c.note(Check, b, at, message, args...)
}

// Info reports something that is left out without a loss, and marks the node as read.
func (c *Config) Info(b *Block, at *input.Node, message string, args ...any) {
	c.note(Info, b, at, message, args...)
	at.Done()
}

func (c *Config) note(kind NoteKind, b *Block, at *input.Node, message string, args ...any) {
	n := Note{Kind: kind, File: at.File, Line: at.Line, Path: at.Path(), Message: printable(fmt.Sprintf(message, args...))}
	c.notes = append(c.notes, n)
	if b == nil {
		b = &c.header
	}
	place := fmt.Sprintf("%s %s:%d:", strings.ToUpper(string(kind)), printable(n.File), n.Line)
	b.comments = append(b.comments, comment{place: place, text: n.Message, quoted: fmt.Sprintln(args...)})
}

// printable keeps a text of the input from ending a comment or controlling a terminal.
func printable(s string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return unicode.ReplacementChar
	}, s)
}

// Notes returns the notes by importance and place, each once.
func (c *Config) Notes() []Note {
	out := slices.Clone(c.notes)
	compare := func(a, b Note) int {
		return cmp.Or(slices.Index(NoteKinds, a.Kind)-slices.Index(NoteKinds, b.Kind), cmp.Compare(a.File, b.File), a.Line-b.Line,
			cmp.Compare(a.Message, b.Message), cmp.Compare(a.Path, b.Path))
	}
	slices.SortFunc(out, compare)
	return slices.CompactFunc(out, func(a, b Note) bool { return compare(a, b) == 0 })
}
