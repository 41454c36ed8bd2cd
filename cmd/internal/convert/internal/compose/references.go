package compose

import (
	"slices"
	"strings"

	"github.com/berthdev/berth/cmd/internal/convert/internal/draft"
	"github.com/berthdev/berth/cmd/internal/convert/internal/input"
)

// reference is the value of a line in an environment file that refers to other variables.
type reference struct {
	template
	size     int          // of the template with all references in it expanded
	literals []draft.Text // what stands for each literal part, once it is translated
}

// maxReferenceSize bounds variables that are made of other ones, because they can grow exponentially.
const maxReferenceSize = 256

// scoped returns the name under which a variable of an env_file is kept beside those of the project.
func scoped(e *input.Node) string { return e.File + ":" + e.Key }

// unscoped returns the name that a variable has in its file.
func unscoped(name string) string { return name[strings.LastIndex(name, ":")+1:] }

// inScope returns the template with the names that the project does not set bound to an env_file.
func (c *converter) inScope(t template, file *input.Node) template {
	t = slices.Clone(t)
	for i, p := range t {
		if _, set := c.lookup(p.name); !set && file.Entry(p.name) != nil {
			t[i].name = scoped(file.Entry(p.name))
		}
		t[i].operand = c.inScope(p.operand, file)
	}
	return t
}

// findReferences records the references of some lines, in their order. A line keeps its references only if
// they lead to earlier lines, and give the value that Compose has computed.
func (c *converter) findReferences(lines []*input.Node) {
	for _, e := range lines {
		t, _ := parseTemplate(c.written[e])
		r := &reference{template: c.inScope(t, e.Parent), size: len(t)}
		value, faithful := r.evaluate(c.lookup)
		for _, name := range r.names() {
			other, earlier := c.references[c.envNodes[name]]
			if faithful = faithful && (earlier || c.envNodes[name] == nil); other != nil {
				r.size += other.size
			}
		}
		c.references[e] = nil
		switch {
		case len(t.names()) == 0:
		case faithful && value == e.Peek() && r.size <= maxReferenceSize:
			c.references[e] = r
			c.noteUses(r.template, e, true)
		default:
			c.Info(nil, e, "%s is fixed at the current values of the variables in it.", e.Key)
		}
	}
}

// derived returns the line with references whose value a use of a variable has, or nil.
func (c *converter) derived(p part) *input.Node {
	if line := c.envNodes[p.name]; c.references[line] != nil && !p.is('+') && line.Peek() != "" {
		return line
	}
	return nil
}

// expand translates a line that has references. conceal says what stands for a secret value.
func (c *converter) expand(e *input.Node, conceal func(name string, value draft.Code) draft.Text) draft.Text {
	r := c.references[e]
	secret := draft.IsSecretName(e.Key) || c.variables[e.Key] != nil && c.variables[e.Key].secret && !draft.HasPassword(e.Peek())
	var skeleton strings.Builder
	for _, p := range r.template {
		if skeleton.WriteString(p.literal); p.name != "" {
			skeleton.WriteString("$")
		}
	}
	secret = secret || draft.HasPassword(skeleton.String())
	var out draft.Text
	for i, p := range r.template {
		punctuation := len(p.literal) < 4 && len(draft.SplitWords(p.literal)) == 0
		if i == len(r.literals) {
			literal := draft.Literal(p.literal)
			if secret && !punctuation {
				literal = draft.Insert(c.SecretVariable(e.Key+"_part", p.literal).Ref())
			} else if !punctuation {
				literal = c.hide(e, e.Key+"_part", literal)
			}
			r.literals = append(r.literals, literal)
		}
		switch {
		case p.name != "":
			out += c.textOf(template{p}, e, conceal)
		case secret && !punctuation:
			out += conceal(e.Key, r.literals[i].Code())
		default:
			out += r.literals[i]
		}
	}
	return out
}
