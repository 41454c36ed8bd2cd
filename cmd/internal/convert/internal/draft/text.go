package draft

import (
	"encoding/hex"
	"fmt"
	"strings"
	"unicode"
)

// Text is a string template: literal text with HCL expressions in it. An expression is stored as its
// hexadecimal source between two zero bytes, so that a Text can be concatenated, split into words and
// searched like the string that it stands for. Two zero bytes with nothing between them are a literal one.
type Text string

// Literal returns the Text that stands for exactly this string.
func Literal(s string) Text { return Text(strings.ReplaceAll(s, "\x00", "\x00\x00")) }

// Insert returns the Text that stands for the value of an expression.
func Insert(e Code) Text { return Text("\x00" + hex.EncodeToString([]byte(e)) + "\x00") }

// parts returns the literal strings, and the expressions between them.
func (t Text) parts() (literals []string, inserts []Code) {
	var literal strings.Builder
	for i, s := range strings.Split(string(t), "\x00") {
		switch code, _ := hex.DecodeString(s); {
		case i%2 == 0:
			literal.WriteString(s)
		case s == "":
			literal.WriteByte(0)
		default:
			literals, inserts = append(literals, literal.String()), append(inserts, Code(code))
			literal.Reset()
		}
	}
	return append(literals, literal.String()), inserts
}

// Constant returns the string of a Text that has no expressions.
func (t Text) Constant() (string, bool) {
	literals, inserts := t.parts()
	return literals[0], len(inserts) == 0
}

// MapLiterals replaces each literal string of the Text.
func (t Text) MapLiterals(replace func(string) Text) Text {
	literals, inserts := t.parts()
	var out strings.Builder
	for i, s := range literals {
		out.WriteString(string(replace(s)))
		if i < len(inserts) {
			out.WriteString(string(Insert(inserts[i])))
		}
	}
	return Text(out.String())
}

// Code returns the Text as an expression on one line.
func (t Text) Code() Code {
	literals, inserts := t.parts()
	if len(inserts) == 1 && literals[0] == "" && literals[1] == "" {
		return inserts[0]
	}
	var b strings.Builder
	b.WriteByte('"')
	for i, s := range literals {
		quote(&b, s, i < len(inserts))
		if i < len(inserts) {
			b.WriteString("${" + string(inserts[i]) + "}")
		}
	}
	b.WriteByte('"')
	return Code(b.String())
}

var shortEscapes = map[rune]string{'"': `\"`, '\\': `\\`, '\n': `\n`, '\r': `\r`, '\t': `\t`}

// quote writes a literal part of a quoted string. HCL escapes ${ as $${ and has no escape for a $ before
// that, or before an interpolation, so such a character is written by its number. The same holds for %.
func quote(b *strings.Builder, s string, interpolationFollows bool) {
	for i, r := range s {
		rest := s[i+1:]
		switch sign := r == '$' || r == '%'; {
		case sign && strings.HasPrefix(rest, "{"):
			b.WriteString(s[i:i+1] + s[i:i+1])
		case shortEscapes[r] != "":
			b.WriteString(shortEscapes[r])
		case sign && (rest == "" && interpolationFollows || rest != "" && (rest[0] == '$' || rest[0] == '%') && endsInBrace(rest[1:], interpolationFollows)):
			fmt.Fprintf(b, `\u%04x`, r)
		case unicode.IsPrint(r):
			b.WriteRune(r)
		case r > 0xffff:
			fmt.Fprintf(b, `\U%08x`, r)
		default:
			fmt.Fprintf(b, `\u%04x`, r)
		}
	}
}

// endsInBrace reports whether a brace, or possibly one after further signs, follows.
func endsInBrace(rest string, interpolationFollows bool) bool {
	return rest == "" && interpolationFollows || rest != "" && strings.ContainsRune("{$%", rune(rest[0]))
}

const heredocMarker = "EOT"

// heredoc returns the lines of an indented heredoc with the same value. ok is false if a
// heredoc cannot express it exactly, or would not be easier to read.
func (t Text) heredoc() (lines []string, ok bool) {
	s, constant := t.Constant()
	if !constant || strings.Count(s, "\n") < 2 || !strings.HasSuffix(s, "\n") || unicode.IsSpace(rune(s[0])) ||
		strings.ContainsFunc(s, func(r rune) bool { return r != '\n' && r != '\t' && !unicode.IsPrint(r) }) {
		return nil, false
	}
	for _, ambiguous := range []string{"$${", "%${", "%%{", "$%{", "$\n", "%\n", heredocMarker} {
		if strings.Contains(s, ambiguous) {
			return nil, false
		}
	}
	lines = strings.Split(strings.NewReplacer("${", "$${", "%{", "%%{").Replace(strings.TrimSuffix(s, "\n")), "\n")
	for _, line := range lines {
		if line != "" && strings.TrimSpace(line) == "" { // HCL does not remove the indentation of blank lines
			return nil, false
		}
	}
	return lines, true
}
