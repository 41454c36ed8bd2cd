package object

import (
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object/schema"
)

// Reference returns the kinds and their arguments in Markdown, made from the tags. The pages of
// docs/reference have the same tables; TestReferenceIsCurrent keeps them equal.
func Reference() string {
	out := "## Every object\n" + referenceTables(everyObject())
	for _, k := range blockKinds() {
		out += fmt.Sprintf("\n## %s\n\n%s\n%s", k.Kind, docMarkdown(k.Doc), referenceTables(schema.BodyOf(k.SpecType())))
	}
	return out
}

// nestedBlock is a section of a page: one type of block, with all the places that use it.
type nestedBlock struct {
	heading string
	first   schema.Element
	uses    []blockUse
}

// blockUse is a name under which a block is written, in a parent that is nil at the top of the page.
type blockUse struct {
	parent *nestedBlock
	name   string
}

func (u blockUse) String() string {
	if u.parent == nil {
		return "`" + u.name + "`"
	}
	return fmt.Sprintf("`%s` in [%s](#%[2]s)", u.name, u.parent.heading)
}

// nestedBlocks returns the blocks below a body in the order of their first use, except for pod
// templates, which pod.md describes. A block is headed by its name, or by that of its type if it has
// several names or the page has that heading already.
func nestedBlocks(root *schema.Body, taken []string) (blocks []*nestedBlock) {
	var walk func(parent *nestedBlock, body *schema.Body)
	walk = func(parent *nestedBlock, body *schema.Body) {
		for _, e := range body.Elements {
			if e.Body == nil || e.Body == schema.BodyOf(reflect.TypeFor[PodTemplate]()) {
				continue
			}
			b := blockOf(blocks, e.Body)
			if b == nil {
				b = &nestedBlock{heading: e.Name, first: e}
				blocks = append(blocks, b)
			}
			if b.uses = append(b.uses, blockUse{parent, e.Name}); len(b.uses) == 1 {
				walk(b, e.Body)
			} else if b.first.Name != e.Name {
				b.heading = e.Body.Name
			}
		}
	}
	walk(nil, root)
	for _, b := range blocks {
		if slices.Contains(taken, b.heading) {
			b.heading = b.first.Body.Name
		}
		taken = append(taken, b.heading)
	}
	return blocks
}

func blockOf(blocks []*nestedBlock, body *schema.Body) *nestedBlock {
	if i := slices.IndexFunc(blocks, func(b *nestedBlock) bool { return b.first.Body == body }); i >= 0 {
		return blocks[i]
	}
	return nil
}

// referenceTables describes a body, and then each block below it. taken are headings that the page has already.
func referenceTables(root *schema.Body, taken ...string) string {
	blocks := nestedBlocks(root, taken)
	out := argumentTable(root, blocks)
	for _, b := range blocks {
		if slices.Contains(taken, b.heading) { // the same type, described further up
			continue
		}
		uses := make([]string, len(b.uses))
		for i, u := range b.uses {
			uses[i] = u.String()
		}
		about, _, _ := strings.Cut(docMarkdown(b.first.Doc), " Default: ")
		if written := "This block is written as " + strings.Join(uses, ", or ") + "."; len(uses) > 1 {
			about = written // each use has its own description, in the parent's table
		} else if b.uses[0].parent != nil {
			about += " " + written
		}
		out += fmt.Sprintf("\n### %s\n\n%s\n%s", b.heading, about, argumentTable(b.first.Body, blocks))
	}
	return out
}

// effectSentences say what a change of an argument does. For other effects, the doc tag says it.
var effectSentences = map[string]string{
	"rolls":    "replaces the pods",
	"scales":   "starts or stops pods",
	"in_place": "is applied in place",
	"reloads":  "reaches the pods as `reload` specifies",
	"replaces": "replaces the object",
}

// argumentTable lists the labels and arguments of a body. An effect that all arguments share stands above it.
func argumentTable(body *schema.Body, blocks []*nestedBlock) string {
	if len(body.Elements) == 0 {
		return ""
	}
	out, shared := "", body.Elements[0].Effect
	if effectSentences[shared] == "" || slices.ContainsFunc(body.Elements, func(e schema.Element) bool { return e.Effect != shared }) {
		shared = ""
	} else {
		out = "\nA change to any of these arguments " + effectSentences[shared] + ".\n"
	}
	out += "\n| Argument | Type | Default | Description |\n|---|---|---|---|\n"
	for _, l := range body.Labels {
		if l.Doc != "" {
			out += fmt.Sprintf("| `%q` | block label | required | %s |\n", strings.ToUpper(l.Name), docMarkdown(l.Doc))
		}
	}
	for _, e := range body.Elements {
		name := e.Name
		for _, l := range e.Labels {
			name += ` "` + l + `"`
		}
		doc, value, _ := strings.Cut(docMarkdown(e.Doc), " Default: ")
		for _, v := range e.Enum { // where a value begins a clause
			doc = regexp.MustCompile(`(^|[.,] |, and |With |Use |Set to )(`+regexp.QuoteMeta(v)+`)\b`).ReplaceAllString(doc, "$1`$2`")
		}
		switch {
		case e.Required:
			value = "required"
		case e.Default != "":
			value = "`" + e.Default + "`"
		case e.Type == "bool" && (value == "" || value == "true."):
			value = fmt.Sprintf("`%t`", value != "")
		}
		if effect := effectSentences[e.Effect]; effect != "" && e.Effect != shared {
			doc += " A change " + effect + "."
		}
		out += fmt.Sprintf("| `%s` | %s | %s | %s |\n", name, typeCell(e, blocks), strings.TrimSuffix(value, "."), doc)
	}
	return out
}

// typeCell returns a link to the description of a block or unit, or the allowed values, or the type.
func typeCell(e schema.Element, blocks []*nestedBlock) string {
	if e.Body != nil {
		link := "pod.md#arguments"
		if b := blockOf(blocks, e.Body); b != nil {
			link = "#" + b.heading
		}
		if e.Repeated {
			return "[block](" + link + "), repeatable"
		}
		return "[block](" + link + ")"
	}
	if len(e.Enum) > 0 {
		return "`" + strings.Join(e.Enum, "`, `") + "`"
	}
	if unit, _, ok := strings.Cut(e.Type, ": "); ok {
		return "[" + unit + "](language.md#value-types)"
	}
	return e.Type
}

// codeWords matches what is code in a doc tag: commands, assignments, calls, quoted strings, flags,
// references, and names with an underscore.
const codeWords = `berth (rollout \w+|job run NAME|auth whoami|volume move)|\w+ = (true|"\w+")|[\w.]+\("[^"]*"\)|[\w.]+\["[^"]*"\]|"[^"]*"|` +
	`--\w+|\b(self|var|local|each|count|secret|module|resource|data)(\.\w+)+|\w+_[\w*]+`

// docMarkdown formats a doc tag, which is plain text, for a paragraph or a table cell.
func docMarkdown(doc string) string {
	return strings.ReplaceAll(regexp.MustCompile(codeWords).ReplaceAllString(doc, "`$0`"), "|", `\|`)
}
