package compose

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/berthdev/berth/cmd/internal/convert/internal/draft"
	"github.com/berthdev/berth/cmd/internal/convert/internal/input"
)

// variable is a variable of the project. It is declared when the result first refers to it.
type variable struct {
	declared  *draft.Variable
	first     *input.Node
	fallbacks []string // the different values of its uses while it is unset
	required  bool     // a use has no fallback
	mandatory bool     // a use fails without a value
	secret    bool
	private   bool // a private file has a fallback for it
}

// findVariables collects the uses of all variables, which together decide on their defaults.
func (c *converter) findVariables() {
	for _, path := range slices.Sorted(maps.Keys(c.parsed)) {
		for _, doc := range c.parsed[path].Documents {
			doc.Walk(func(n *input.Node) {
				if strings.Contains(n.Peek(), "$") {
					t, _ := parseTemplate(n.Peek())
					c.noteUses(t, n, true)
				}
			})
		}
	}
}

func (c *converter) variable(name string, at *input.Node) *variable {
	if c.variables[name] == nil {
		c.variables[name] = &variable{first: at}
	}
	return c.variables[name]
}

// noteUses records the variables of a template. evaluated is false for an operand that does not apply now.
func (c *converter) noteUses(t template, at *input.Node, evaluated bool) {
	for i, p := range t {
		if p.name == "" {
			continue
		}
		v := c.variable(p.name, at)
		fallback := ""
		if p.is('-') && len(p.operand.names()) == 0 {
			fallback, _ = p.operand.evaluate(c.lookup)
		}
		if !slices.Contains(v.fallbacks, fallback) && len(v.fallbacks) < 2 {
			v.fallbacks = append(v.fallbacks, fallback)
		}
		v.required, v.mandatory = v.required || evaluated && p.operator == "", v.mandatory || evaluated && p.is('?')
		v.private = v.private || fallback != "" && c.Privacy.Has(at)
		// It is a secret if it is all of a secret's value, or stands where a text has its password.
		before, after := "", ""
		if i > 0 {
			before = t[i-1].literal
		}
		if i+1 < len(t) {
			after = t[i+1].literal
		}
		key := at.Key
		if len(t) == 2 && i == 1 && strings.HasSuffix(before, "=") {
			key = strings.TrimSuffix(before, "=")
		}
		value, known := p.evaluate(c.lookup)
		v.secret = v.secret || len(t) <= 2 && isSecret(key, value, known) ||
			strings.HasSuffix(before, ":") && strings.HasPrefix(after, "@") && !strings.HasPrefix(after, "@sha256:")
		c.noteUses(p.operand, at, evaluated && p.is('+') == (c.env[p.name] != ""))
	}
}

// isSecret reports whether a variable holds a secret, or will when it gets a value.
func isSecret(name, value string, known bool) bool {
	if !known || value == "" {
		return draft.IsSecretName(name)
	}
	return draft.IsSecret(name, value) || draft.HasPassword(value)
}

// value returns the default of a variable: its value in .env, or else the one that its uses agree on.
func (c *converter) value(name string) (value string, known bool) {
	v := c.variables[name]
	switch value, set := c.lookup(name); {
	case set && (value != "" || !v.mandatory):
		return value, true
	case v.mandatory || v.required && len(v.fallbacks) == 1:
		return "", false
	case len(v.fallbacks) == 1:
		return v.fallbacks[0], true
	}
	return "", true
}

// declare returns the variable of the result. valueType is that of its first use.
func (c *converter) declare(name string, at *input.Node, valueType draft.Code) *variable {
	v := c.variable(name, at)
	if v.declared != nil {
		return v
	}
	value, known := c.value(name)
	withValue := c.Variable
	if v.private || c.isPrivateVariable(name) {
		withValue = c.PrivateVariable
	}
	name = unscoped(name)
	v.secret = v.secret || isSecret(name, value, known)
	switch number, err := strconv.Atoi(value); {
	case !known:
		v.declared = c.Ask(name, valueType, v.secret, v.first, "that of ${%s}, which .env does not set", name)
	case v.secret:
		v.declared = c.SecretVariable(name, value)
	case valueType == draft.Number && err == nil && strconv.Itoa(number) == value:
		v.declared = withValue(name, draft.Number, draft.Int(number))
	default:
		v.declared = withValue(name, draft.String, draft.Literal(value))
	}
	return v
}

// code returns the expression for one use of a variable, and whether its value is secret.
func (c *converter) code(p part, at *input.Node, valueType draft.Code) (code draft.Code, secret bool) {
	if p.name == "PWD" || p.name == "COMPOSE_PROJECT_NAME" {
		if c.privateWords.Find(c.env[p.name]) == nil {
			return draft.Literal(c.env[p.name]).Code(), false
		}
		c.variable(p.name, at).private = true
	}
	conceal := func(_ string, code draft.Code) draft.Text {
		secret = true
		return draft.Insert(code)
	}
	if line := c.derived(p); line != nil {
		code = c.expand(line, conceal).Code()
		return code, secret
	}
	v := c.declare(p.name, at, valueType)
	ref := v.declared.Ref()
	value, _ := c.value(p.name)
	current, _ := p.evaluate(c.lookup)
	if !p.is('+') && (!p.is('-') || current == value && len(p.operand.names()) == 0 || value != "") {
		return ref, v.secret
	}
	secret = v.secret
	text := c.textOf(p.operand, at, conceal)
	if c.Privacy.Has(at) {
		text = c.Hide(unscoped(p.name)+"_operand", text)
	}
	operand := text.Code()
	if p.is('+') {
		return "(" + ref + ` != "" ? ` + operand + ` : "")`, secret
	}
	return "(" + ref + ` != "" ? ` + ref + " : " + operand + ")", secret
}

// textOf translates a template. conceal says what stands for a secret value.
func (c *converter) textOf(t template, at *input.Node, conceal func(name string, value draft.Code) draft.Text) draft.Text {
	var out strings.Builder
	for _, p := range t {
		if p.name == "" {
			out.WriteString(string(draft.Literal(p.literal)))
		} else if line := c.derived(p); line != nil {
			out.WriteString(string(c.expand(line, conceal)))
		} else if code, secret := c.code(p, at, draft.String); secret {
			out.WriteString(string(conceal(unscoped(p.name), code)))
		} else {
			out.WriteString(string(draft.Insert(code)))
		}
	}
	return draft.Text(out.String())
}

// read reads a scalar, or the short form of a port or mount, with its variables.
func (c *converter) read(n *input.Node, conceal func(name string, value draft.Code) draft.Text) draft.Text {
	if t, value := c.templates[n], n.Text(); t == nil {
		return draft.Literal(value)
	}
	c.kept[n], c.hidden[n] = true, !c.Privacy.Has(n)
	return c.textOf(c.templates[n], n, conceal)
}

// text reads a value for an attribute that cannot hold secrets, so none of its variables is one.
func (c *converter) text(n *input.Node) draft.Text {
	t := c.read(n, func(_ string, code draft.Code) draft.Text { return draft.Insert(draft.Call("nonsensitive", code)) })
	// Names and notes may repeat the current value, so hideRest still has to search for it. Nothing repeats
	// an image, and the digits of its tag would match unrelated numbers.
	if n != nil && n.Key != "image" {
		delete(c.hidden, n)
	}
	return t
}

// secretText reads a value for a container of a workload, which gets secret values through a secret.
func (c *converter) secretText(n *input.Node, owner *draft.Object) draft.Text {
	return c.read(n, func(name string, code draft.Code) draft.Text { return c.Store(owner, name, code) })
}

// number reads an integer that may be a variable. It is nil for other values.
func (c *converter) number(n *input.Node) draft.Expr {
	i, ok := n.Int()
	if t := c.templates[n]; ok && len(t) == 1 {
		c.kept[n] = true
		code, _ := c.code(t[0], n, draft.Number)
		return code
	} else if ok {
		return draft.Int(i)
	}
	return nil
}

// known returns the node, or nil if its value depends on a variable that has none.
func (c *converter) known(n *input.Node) *input.Node {
	if _, known := c.templates[n].evaluate(c.lookup); !known {
		return nil
	}
	return n
}

// reportFixed reports the variables below a node that the result does not have, because they decide on its
// structure.
func (c *converter) reportFixed(b *draft.Block, n *input.Node) {
	if t := c.templates[n]; t != nil && !c.kept[n] && (n.IsRead() || n.Get("target").IsRead() || c.known(n) == nil) {
		names := strings.Join(slices.Compact(t.names()), ", ")
		if c.known(n) == nil {
			c.Lost(b, n, "%s depends on %s, which has no value. Set it in .env, and convert again.", n.Path(), names)
		} else {
			c.Info(b, n, "%s is fixed at the current value of %s.", n.Path(), names)
		}
		return
	}
	if !n.Is(input.Scalar) && !n.IsRead() {
		for _, child := range slices.Concat(n.Entries(), n.Items()) {
			c.reportFixed(b, child)
		}
	}
}
