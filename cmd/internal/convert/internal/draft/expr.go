package draft

import (
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/apparentlymart/go-textseg/v15/textseg"

	"github.com/berthdev/berth/cluster/object"
)

// Expr is the value of an attribute: Code, Text, List or Map.
type Expr interface {
	// source returns the HCL of an expression that starts in a line with this indentation.
	source(indent string) string
}

// Code is the source of an expression on one line.
type Code string

// The constants of HCL.
const (
	True  Code = "true"
	False Code = "false"
)

// List is a list of expressions.
type List []Expr

// Map is an object whose keys keep their order.
type Map []Pair

// Pair is an entry of a Map.
type Pair struct {
	Key   string
	Value Expr
}

// Int returns a number.
func Int(n int) Code { return Code(strconv.Itoa(n)) }

// Duration returns a duration such as "1m30s".
func Duration(d time.Duration) Text { return Text(object.Duration(d).String()) }

// Bytes returns an amount such as "512Mi" or "12G".
func Bytes(n int64) Text {
	if n%(1<<20) != 0 && n%1e9 == 0 {
		return Text(strconv.FormatInt(n/1e9, 10) + "G")
	} else if n%(1<<20) != 0 && n%1e6 == 0 {
		return Text(strconv.FormatInt(n/1e6, 10) + "M")
	}
	return Text(object.Bytes(n).String())
}

// Mode returns a file mode such as "0644".
func Mode(mode int) Text {
	digits := strconv.FormatInt(int64(mode), 8)
	return Text(strings.Repeat("0", max(0, 4-len(digits))) + digits)
}

// Strings returns a list of literal strings.
func Strings(values []string) List {
	var out List
	for _, s := range values {
		out = append(out, Literal(s))
	}
	return out
}

// Texts returns a list of templates.
func Texts(values []Text) List {
	var out List
	for _, t := range values {
		out = append(out, t)
	}
	return out
}

// Call returns the call of a function.
func Call(function string, args ...Expr) Code {
	sources := make([]string, len(args))
	for i, a := range args {
		sources[i] = oneLine(a)
	}
	return Code(function + "(" + strings.Join(sources, ", ") + ")")
}

var identifier = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_-]*$`)

// Index returns the expression for the entry of a map.
func (c Code) Index(key string) Code {
	if identifier.MatchString(key) {
		return c + "." + Code(key)
	}
	return c + "[" + Literal(key).Code() + "]"
}

// With returns the map with an entry added, or replaced in its place.
func (m Map) With(key string, value Expr) Map {
	for i := range m {
		if m[i].Key == key {
			m[i].Value = value
			return m
		}
	}
	return append(m, Pair{key, value})
}

// longestInline is the length up to which a list or map stays on one line.
const longestInline = 80

func (c Code) source(string) string { return string(c) }

func (t Text) source(indent string) string {
	lines, ok := t.heredoc()
	if !ok {
		return string(t.Code())
	}
	var b strings.Builder
	b.WriteString("<<-" + heredocMarker + "\n")
	for _, line := range lines {
		if line != "" {
			b.WriteString(indent + "  " + line)
		}
		b.WriteByte('\n')
	}
	return b.String() + indent + heredocMarker
}

func (l List) source(indent string) string {
	if s := oneLine(l); len(s) <= longestInline {
		return s
	}
	var b strings.Builder
	b.WriteString("[\n")
	for i, e := range l {
		s := e.source(indent + "  ")
		switch t, isText := e.(Text); {
		case !isText || !strings.HasPrefix(s, "<<"):
			s += ","
		case i < len(l)-1: // no comma can follow the marker of a heredoc
			s = string(t.Code()) + ","
		}
		b.WriteString(indent + "  " + s + "\n")
	}
	return b.String() + indent + "]"
}

func (m Map) source(indent string) string {
	if len(m) <= 2 {
		if s := oneLine(m); len(s) <= longestInline/max(len(m), 1) {
			return s
		}
	}
	var b strings.Builder
	b.WriteString("{\n")
	m.write(&b, indent+"  ")
	return b.String() + indent + "}"
}

// write writes a line for each entry. It aligns the equals signs as berth fmt does, which would take as long
// as the rest of a conversion: a bracket that stays open ends a group of aligned lines.
func (m Map) write(out *strings.Builder, indent string) {
	type line struct {
		key, value string
		width      int
	}
	var group []line
	flush := func() {
		widest := 0
		for _, l := range group {
			widest = max(widest, l.width)
		}
		for _, l := range group {
			out.WriteString(indent + l.key + strings.Repeat(" ", widest-l.width) + " = " + l.value + "\n")
		}
		group = group[:0]
	}
	for _, p := range m {
		l := line{key: key(p.Key), value: p.Value.source(indent)}
		l.width, _ = textseg.TokenCount([]byte(l.key), textseg.ScanGraphemeClusters)
		open := strings.HasPrefix(l.value, "[\n") || strings.HasPrefix(l.value, "{\n")
		if open {
			flush()
		}
		if group = append(group, l); open {
			flush()
		}
	}
	flush()
}

// key returns the key of an object; keywords would have another meaning without quotation marks.
func key(s string) string {
	if identifier.MatchString(s) && s != "for" && s != "null" && s != "true" && s != "false" {
		return s
	}
	return string(Literal(s).Code())
}

func oneLine(e Expr) string {
	var items []string
	switch e := e.(type) {
	case Text:
		return string(e.Code())
	case List:
		for _, x := range e {
			items = append(items, oneLine(x))
		}
		return "[" + strings.Join(items, ", ") + "]"
	case Map:
		if len(e) == 0 {
			return "{}"
		}
		for _, p := range e {
			items = append(items, key(p.Key)+" = "+oneLine(p.Value))
		}
		return "{ " + strings.Join(items, ", ") + " }"
	}
	return e.source("")
}
