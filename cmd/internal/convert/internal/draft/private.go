package draft

import (
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/berthdev/berth/cmd/internal/convert/internal/input"
)

// The values of private files stay out of git in three steps. A translation that knows where a value comes
// from calls Hide. HideWords then finds the values that were split or combined on their way into the result.
// If one of those is in a place that cannot have a variable, Withhold keeps the whole result out of git.

// Words has the words of some texts in lower case, each with a place at which it occurs.
type Words map[string]*input.Node

// SplitWords returns the runs of letters and digits of a text, in lower case.
func SplitWords(text string) []string {
	return strings.FieldsFunc(strings.ToLower(text), func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) })
}

// Add adds the words of a text.
func (w Words) Add(text string, at *input.Node) {
	for _, word := range SplitWords(text) {
		w[word] = at
	}
}

// Remove removes the words of a text.
func (w Words) Remove(text string) {
	for _, word := range SplitWords(text) {
		delete(w, word)
	}
}

// Find returns the place of the first known word of a text, or nil.
func (w Words) Find(text string) *input.Node {
	if len(w) > 0 {
		for _, word := range SplitWords(text) {
			if w[word] != nil {
				return w[word]
			}
		}
	}
	return nil
}

// PrivateVariable declares a variable that is not sensitive, but whose value goes to the file of secrets.
func (c *Config) PrivateVariable(name string, valueType Code, value Expr) *Variable {
	v := c.declareVariable(name, valueType)
	v.secret = value
	return v
}

// Hide replaces the literal parts of a text with private variables.
func (c *Config) Hide(name string, t Text) Text {
	return t.MapLiterals(func(s string) Text {
		if s == "" {
			return ""
		}
		return Insert(c.PrivateVariable(name, String, Literal(s)).Ref())
	})
}

// Withhold makes all files of the result private, because of a place in a private file.
func (c *Config) Withhold(at *input.Node) {
	if !c.withheld {
		c.withheld = true
		c.Check(nil, at, "This comes from a private file and cannot become a variable, so .gitignore lists the whole result. "+
			"After a review, remove every line but %s from it. A file is private if only its owner reads it, or if git ignores it or fails to check it.", SecretsFile)
	}
}

// HideWords removes the words from everything that is meant for git. It is the last step of a translation.
func (c *Config) HideWords(words Words) {
	if len(words) == 0 || c.withheld {
		return
	}
	h := hider{c, words}
	h.block("", &c.header)
	for _, v := range c.variables {
		h.comments(v.block)
	}
	for _, b := range c.blocks {
		h.fixed(b.Label)
		h.block(b.Label, b)
	}
	needs := List{Strings(c.needs.devices)}
	for _, group := range c.needs.groups {
		needs = append(needs, group)
	}
	c.needs.private = words.Find(oneLine(needs)) != nil
}

type hider struct {
	*Config
	words Words
}

// fixed checks a text that no variable can replace.
func (h hider) fixed(text string) {
	if at := h.words.Find(text); at != nil {
		h.Withhold(at)
	}
}

func (h hider) comments(b *Block) {
	for i, c := range b.comments {
		if h.words.Find(c.quoted) != nil {
			b.comments[i] = comment{place: c.place, text: "This note quotes a private file, so only the report of berth convert shows it."}
		}
	}
}

func (h hider) block(owner string, b *Block) {
	h.comments(b)
	for i, a := range b.attributes {
		b.attributes[i].Value = h.expr(owner+"_"+a.Key, a.Value)
	}
	for _, nested := range b.blocks {
		if h.block(owner, nested); h.words.Find(nested.Label) != nil {
			nested.SetLabel(h.Hide(owner+"_"+nested.Type, Literal(nested.Label)))
		}
	}
}

func (h hider) expr(name string, e Expr) Expr {
	switch e := e.(type) {
	case Code:
		if _, err := strconv.Atoi(string(e)); err == nil && h.words.Find(string(e)) != nil {
			return h.PrivateVariable(name, Number, e).Ref()
		}
	case Text:
		return e.MapLiterals(func(s string) Text {
			if h.words.Find(s) == nil {
				return Literal(s)
			}
			return h.Hide(name, Literal(s))
		})
	case List:
		out := slices.Clone(e)
		for i := range out {
			out[i] = h.expr(name, out[i])
		}
		return out
	case Map:
		out := slices.Clone(e)
		for i := range out {
			out[i].Value = h.expr(name, out[i].Value)
		}
		return out
	}
	return e
}
