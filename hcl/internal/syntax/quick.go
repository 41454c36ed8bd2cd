package syntax

import (
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/zclconf/go-cty/cty"

	"github.com/berthdev/berth/hcl/internal/limit"
)

// quick parses the part of the native syntax that makes up most of a large configuration, blocks of
// attributes with literal values, about twenty times faster than hclsyntax. Other expressions are
// passed to quickExpression or hclsyntax. If it meets anything else (block comments, carriage returns,
// possible errors), it gives up, and hclsyntax parses the whole file. So every syntax error comes
// from hclsyntax, and TestQuickAgrees compares the results of both.
type quick struct {
	src    *Source
	s      string
	i      int
	attrs  arena[Attribute]
	blocks arena[Block]
}

// arena collects the items of bodies that are still open, innermost last, and allocates the lists
// of completed ones in large pieces. A growing list for each body caused most of the allocations
// when reading a file.
type arena[T any] struct {
	open  []T
	piece []T
}

const pieceSize = 512

// take returns the list that began at a mark and removes it.
func (p *arena[T]) take(mark int) []T {
	n := len(p.open) - mark
	if n == 0 {
		return nil
	}
	if len(p.piece) < n {
		p.piece = make([]T, max(n, pieceSize))
	}
	list := p.piece[:n:n]
	p.piece = p.piece[n:]
	copy(list, p.open[mark:])
	clear(p.open[mark:])
	p.open = p.open[:mark]
	return list
}

func quickParse(s *Source) (Body, bool) {
	s.text = string(s.Data)
	q := &quick{src: s, s: s.text}
	if strings.HasPrefix(q.s, "\ufeff") || strings.IndexByte(q.s, '\r') >= 0 {
		return Body{}, false
	}
	return q.body(false)
}

func (q *quick) peek() byte {
	if q.i < len(q.s) {
		return q.s[q.i]
	}
	return 0
}

// blank skips spaces and line comments, and also newlines if they have no meaning here.
func (q *quick) blank(newlines bool) {
	for q.i < len(q.s) {
		switch c := q.s[q.i]; {
		case c == ' ' || c == '\t' || (c == '\n' && newlines):
			q.i++
		case c == '#' || (c == '/' && q.i+1 < len(q.s) && q.s[q.i+1] == '/'):
			if n := strings.IndexByte(q.s[q.i:], '\n'); n >= 0 {
				q.i += n
			} else {
				q.i = len(q.s)
			}
		default:
			return
		}
	}
}

func letter(c byte) bool { return c == '_' || (c|0x20 >= 'a' && c|0x20 <= 'z') }
func digit(c byte) bool  { return c >= '0' && c <= '9' }

// ident parses a name of ASCII letters; hclsyntax handles others.
func (q *quick) ident() (string, bool) {
	start := q.i
	if !letter(q.peek()) || q.peek() == '_' { // hclsyntax has special rules for a leading underscore
		return "", false
	}
	for q.i < len(q.s) && (letter(q.s[q.i]) || digit(q.s[q.i]) || q.s[q.i] == '-') {
		q.i++
	}
	if q.i < len(q.s) && q.s[q.i] >= 0x80 {
		return "", false
	}
	return q.s[start:q.i], true
}

// body parses up to the end of the file, or to a closing brace.
func (q *quick) body(braced bool) (Body, bool) {
	attrs, blocks := len(q.attrs.open), len(q.blocks.open)
	for {
		q.blank(true)
		if end := q.i == len(q.s); end || q.s[q.i] == '}' {
			b := Body{Src: q.src, At: Span{int32(q.i), int32(q.i)}, Attrs: q.attrs.take(attrs), Blocks: q.blocks.take(blocks)}
			if !end {
				q.i++
			}
			return b, end != braced
		}
		if !q.item(attrs) {
			return Body{}, false
		}
		q.blank(false)
		if q.i < len(q.s) && q.s[q.i] != '\n' {
			return Body{}, false
		}
	}
}

// item parses one attribute or block; the attributes of its body begin at a mark.
func (q *quick) item(mark int) bool {
	start := q.i
	name, ok := q.ident()
	if !ok {
		return false
	}
	nameAt := Span{int32(start), int32(q.i)}
	q.blank(false)
	if q.peek() == '=' {
		return q.attr(mark, name, nameAt)
	}
	blk := Block{Kind: name, Head: nameAt}
	for q.peek() != '{' {
		at := q.i
		var label string
		if q.peek() == '"' {
			label, ok = q.plain()
		} else {
			label, ok = q.ident()
		}
		if !ok {
			return false
		}
		blk.Labels = append(blk.Labels, label)
		blk.LabelsAt = append(blk.LabelsAt, Span{int32(at), int32(q.i)})
		blk.Head.End = int32(q.i)
		q.blank(false)
	}
	q.i++
	q.blank(false)
	switch {
	case q.peek() == '\n':
		blk.Body, ok = q.body(true)
	case q.peek() == '}':
		blk.Body = Body{Src: q.src, At: Span{int32(q.i), int32(q.i)}}
		q.i++
	default: // { name = value } on one line
		blk.Body.Src = q.src
		at, mark := q.i, len(q.attrs.open)
		name, ok = q.ident()
		if !ok {
			return false
		}
		nameAt = Span{int32(at), int32(q.i)}
		q.blank(false)
		if q.peek() != '=' || !q.attr(mark, name, nameAt) {
			return false
		}
		blk.Body.Attrs = q.attrs.take(mark)
		q.blank(false)
		if q.peek() != '}' {
			return false
		}
		blk.Body.At = Span{int32(q.i), int32(q.i)}
		q.i++
	}
	q.blocks.open = append(q.blocks.open, blk)
	return ok
}

// attr parses the equals sign and the expression after a name.
func (q *quick) attr(mark int, name string, nameAt Span) bool {
	q.i++
	if c := q.peek(); c == '=' || c == '>' || slices.ContainsFunc(q.attrs.open[mark:], func(a Attribute) bool { return a.Name == name }) {
		return false
	}
	q.blank(false)
	start := q.i
	a := Attribute{Name: name, NameAt: nameAt}
	if q.literal(nil) && q.ended() {
		a.src, a.ExprAt = q.src, Span{int32(start), int32(q.i)}
		q.attrs.open = append(q.attrs.open, a)
		return true
	}
	q.i = start
	if !q.skip(false) {
		return false
	}
	end := start + len(strings.TrimRight(q.s[start:q.i], " \t"))
	text := q.src.Data[start:end]
	if q.peek() == '\n' {
		text = q.src.Data[start : q.i+1] // a heredoc ends with its newline
	}
	var diags hcl.Diagnostics
	at := q.src.Pos(int32(start))
	e := quickExpression(q.s[start:end], q.src.Name, at)
	if e == nil {
		if e, diags = hclsyntax.ParseExpression(text, q.src.Name, at); len(diags) > 0 {
			return false
		}
	}
	if a.loops, diags = limit.Prepare(e); len(diags) > 0 {
		return false
	}
	a.Expr, a.ExprAt = e, Span{int32(start), int32(end)}
	q.attrs.open = append(q.attrs.open, a)
	return true
}

// ended reports whether an expression can end here.
func (q *quick) ended() bool {
	i := q.i
	defer func() { q.i = i }()
	q.blank(false)
	c := q.peek()
	return q.i == len(q.s) || c == '\n' || c == '}'
}

// plain parses a quoted string without escapes and templates.
func (q *quick) plain() (string, bool) {
	start := q.i + 1
	for i := start; i < len(q.s); i++ {
		switch c := q.s[i]; c {
		case '"':
			q.i = i + 1
			s := q.s[start:i]
			return cty.NormalizeString(s), true
		case '\\', '\n':
			return "", false
		case '$', '%':
			if i+1 < len(q.s) && q.s[i+1] == '{' {
				return "", false
			}
		}
	}
	return "", false
}

// literal parses a value without references, functions and operators; it returns false for
// everything else. If v is nil, no value is created: most are converted to a field directly, by the
// Plain functions.
func (q *quick) literal(v *cty.Value) bool {
	switch c := q.peek(); {
	case c == '"':
		s, ok := q.plain()
		return give(v, ok, func() cty.Value { return cty.StringVal(s) })
	case digit(c):
		return q.number(v)
	case c == '[':
		return q.list(v)
	case c == '{':
		return q.object(v)
	case letter(c):
		switch word, ok := q.ident(); {
		case !ok || q.peek() == '.' || q.peek() == '(' || q.peek() == '[':
			return false
		case word == "true":
			return give(v, true, func() cty.Value { return cty.True })
		case word == "false":
			return give(v, true, func() cty.Value { return cty.False })
		case word == "null":
			return give(v, true, func() cty.Value { return cty.NullVal(cty.DynamicPseudoType) })
		}
	}
	return false
}

// give sets the value unless v is nil, and returns ok.
func give(v *cty.Value, ok bool, make func() cty.Value) bool {
	if v != nil && ok {
		*v = make()
	}
	return ok
}

func (q *quick) number(v *cty.Value) bool {
	start := q.i
	for digit(q.peek()) {
		q.i++
	}
	whole := true
	if q.peek() == '.' {
		whole = false
		q.i++
		if !digit(q.peek()) {
			return false
		}
		for digit(q.peek()) {
			q.i++
		}
	}
	if c := q.peek(); letter(c) || c == '.' || c == '-' || c >= 0x80 {
		return false
	}
	text := q.s[start:q.i]
	if n, ok := small(text); whole && ok {
		return give(v, true, func() cty.Value { return cty.NumberIntVal(n) })
	}
	n, err := cty.ParseNumberVal(text)
	return give(v, err == nil, func() cty.Value { return n })
}

// small parses a number that consists only of digits and certainly fits.
func small(text string) (int64, bool) {
	if len(text) >= 18 {
		return 0, false
	}
	n, err := strconv.ParseInt(text, 10, 64)
	return n, err == nil && digit(text[0])
}

func (q *quick) list(v *cty.Value) bool {
	q.i++
	var vals []cty.Value
	for {
		q.blank(true)
		if q.peek() == ']' {
			q.i++
			return give(v, true, func() cty.Value { return cty.TupleVal(vals) })
		}
		e, to := cty.NilVal, (*cty.Value)(nil)
		if v != nil {
			to = &e
		}
		if !q.literal(to) {
			return false
		}
		if v != nil {
			vals = append(vals, e)
		}
		q.blank(true)
		switch q.peek() {
		case ',':
			q.i++
		case ']':
		default:
			return false
		}
	}
}

func (q *quick) object(v *cty.Value) bool {
	q.i++
	var vals map[string]cty.Value
	if v != nil {
		vals = map[string]cty.Value{}
	}
	for {
		q.blank(true)
		if q.peek() == '}' {
			q.i++
			return give(v, true, func() cty.Value { return cty.ObjectVal(vals) })
		}
		key, ok := q.key()
		if !ok {
			return false
		}
		q.blank(false)
		if c := q.peek(); c != '=' && c != ':' {
			return false
		}
		q.i++
		if c := q.peek(); c == '=' || c == '>' || c == ':' {
			return false
		}
		for q.peek() == ' ' || q.peek() == '\t' {
			q.i++
		}
		e, to := cty.NilVal, (*cty.Value)(nil)
		if v != nil {
			to = &e
		}
		if !q.literal(to) {
			return false
		}
		if v != nil {
			vals[key] = e
		}
		q.blank(false)
		switch q.peek() {
		case ',', '\n':
			q.i++
		case '}':
		default:
			return false
		}
	}
}

// key parses the key of an object's item.
func (q *quick) key() (string, bool) {
	if q.peek() == '"' {
		return q.plain()
	}
	key, ok := q.ident()
	return key, ok && key != "for" && key != "true" && key != "false" && key != "null"
}

// skip moves to the end of an expression: the end of the line, or a closing brace that was not
// opened in it. In a template, newlines have no meaning.
func (q *quick) skip(template bool) bool {
	depth := 0
	for q.i < len(q.s) {
		next := byte(0)
		if q.i+1 < len(q.s) {
			next = q.s[q.i+1]
		}
		switch c := q.s[q.i]; {
		case c == '"':
			if !q.skipQuoted() {
				return false
			}
			continue
		case c == '(' || c == '[' || c == '{':
			depth++
		case c == ')' || c == ']' || c == '}':
			if depth == 0 {
				return true
			}
			depth--
		case c == '\n' && depth == 0 && !template:
			return true
		case c == '#' || (c == '/' && next == '/'):
			if depth == 0 && !template {
				return true
			}
			q.blank(false)
			continue
		case c == '<' && next == '<':
			if !q.skipHeredoc() {
				return false
			}
			continue
		case c == '/' && next == '*':
			return false
		}
		q.i++
	}
	return depth == 0 && !template
}

func (q *quick) skipQuoted() bool {
	for q.i++; q.i < len(q.s); q.i++ {
		switch q.s[q.i] {
		case '\\':
			q.i++
		case '"':
			q.i++
			return true
		case '\n':
			return false
		case '$', '%':
			if !q.skipSequence() {
				return false
			}
		}
	}
	return false
}

// skipHeredoc moves to the newline after the closing marker of a heredoc. It leaves those with "~}" to
// ParseNative, which corrects their indentation.
func (q *quick) skipHeredoc() bool {
	start := q.i
	if q.i += len("<<"); q.peek() == '-' {
		q.i++
	}
	marker, ok := q.ident()
	if !ok || q.peek() != '\n' {
		return false
	}
	for ; q.i < len(q.s); q.i++ {
		switch q.s[q.i] {
		case '\n':
			if line, _, ended := strings.Cut(q.s[q.i+1:], "\n"); strings.TrimSpace(line) == marker {
				q.i += 1 + len(line)
				return ended && strings.HasSuffix(line, marker) && !strings.Contains(q.s[start:q.i], "~}")
			}
		case '$', '%':
			if !q.skipSequence() {
				return false
			}
		}
	}
	return false
}

// skipSequence moves from a "$" or "%" in a template to the last byte of the interpolation, directive
// or escape that begins there, if there is one.
func (q *quick) skipSequence() bool {
	switch rest, c := q.s[q.i+1:], q.s[q.i]; {
	case len(rest) > 1 && rest[0] == c && rest[1] == c: // $$${: left to hclsyntax
		return false
	case len(rest) > 1 && rest[0] == c && rest[1] == '{':
		q.i += 2
	case strings.HasPrefix(rest, "{"):
		q.i += 2
		return q.skip(true) && q.peek() == '}'
	}
	return true
}
