package compose

import (
	"errors"
	"regexp"
	"strings"
)

// template is a value of a Compose file before interpolation. compose-go can only evaluate one, while
// the translation needs its parts.
type template []part

// part is literal text, or a variable such as ${NAME:-fallback}.
type part struct {
	literal  string
	name     string
	operator string // "", or one of - + ? with or without a colon before it
	operand  template
}

var (
	plainVariable  = regexp.MustCompile(`^[A-Za-z_]\w*`)
	bracedVariable = regexp.MustCompile(`^\{([A-Za-z_]\w*)(:?[-+?])?`)

	errTemplate = errors.New("${ begins a variable, such as ${NAME} or ${NAME:-default}. Write $$ for a dollar sign")
)

// maxNesting bounds variables in the operands of variables.
const maxNesting = 16

func parseTemplate(s string) (template, error) {
	t, _, err := parseUntilBrace(s, 0)
	return t, err
}

// parseUntilBrace parses a whole text or, at a depth above 0, an operand up to its closing brace.
func parseUntilBrace(s string, depth int) (t template, rest string, err error) {
	var literal strings.Builder
	flush := func() {
		if literal.Len() > 0 {
			t = append(t, part{literal: literal.String()})
			literal.Reset()
		}
	}
	for open := 0; s != ""; {
		c := s[0]
		switch s = s[1:]; {
		case c == '}' && depth > 0 && open == 0:
			flush()
			return t, s, nil
		case c == '{':
			open++
		case c == '}':
			open--
		case c != '$':
		case strings.HasPrefix(s, "$"):
			s = s[1:]
		case strings.HasPrefix(s, "{"):
			m := bracedVariable.FindStringSubmatch(s)
			if m == nil || depth == maxNesting {
				return nil, "", errTemplate
			}
			p := part{name: m[1], operator: m[2]}
			if p.operand, s, err = parseUntilBrace(s[len(m[0]):], depth+1); err != nil || p.operator == "" && len(p.operand) > 0 {
				return nil, "", errTemplate
			}
			flush()
			t = append(t, p)
			continue
		case plainVariable.MatchString(s):
			name := plainVariable.FindString(s)
			flush()
			t, s = append(t, part{name: name}), s[len(name):]
			continue
		}
		literal.WriteByte(c)
	}
	if depth > 0 {
		return nil, "", errTemplate
	}
	flush()
	return t, "", nil
}

// standIn is the value of a variable that has none. It is a valid port, number and name, so that compose-go
// accepts the file. It never reaches the result.
const standIn = "1"

// evaluate returns the value of the template. known is false if it contains a stand-in.
func (t template) evaluate(lookup func(string) (string, bool)) (value string, known bool) {
	var out strings.Builder
	known = true
	for _, p := range t {
		s, ok := p.evaluate(lookup)
		out.WriteString(s)
		known = known && ok
	}
	return out.String(), known
}

func (p part) evaluate(lookup func(string) (string, bool)) (value string, known bool) {
	if p.name == "" {
		return p.literal, true
	}
	value, set := lookup(p.name)
	set = set && (value != "" || !strings.HasPrefix(p.operator, ":"))
	switch {
	case p.is('+') && set, p.is('-') && !set:
		return p.operand.evaluate(lookup)
	case p.is('+'):
		return "", true
	case !set:
		return standIn, false
	}
	return value, true
}

// is reports whether the part has an operator, with or without a colon.
func (p part) is(operator byte) bool {
	return p.operator != "" && p.operator[len(p.operator)-1] == operator
}

// names returns the variables of the template.
func (t template) names() []string {
	var out []string
	for _, p := range t {
		if p.name != "" {
			out = append(append(out, p.name), p.operand.names()...)
		}
	}
	return out
}
