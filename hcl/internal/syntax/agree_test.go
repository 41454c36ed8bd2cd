package syntax

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/hashicorp/hcl/v2"
	"github.com/zclconf/go-cty/cty"
	"github.com/zclconf/go-cty/cty/function"
	"github.com/zclconf/go-cty/cty/function/stdlib"
	"pgregory.net/rapid"
)

// agree holds the quick reader against hclsyntax: what it accepts, hclsyntax
// accepts, with the same blocks, places and values.
func agree(t interface {
	Errorf(string, ...any)
	Helper()
}, text string) bool {
	t.Helper()
	s := &Source{Name: "x.hcl", Data: []byte(text)}
	fast, ok := quickParse(s)
	if !ok {
		return false
	}
	native, diags := ParseNative(s.Data, s.Name)
	if len(diags) > 0 {
		t.Errorf("accepted what hclsyntax refuses: %v\n%s", diags, text)
		return true
	}
	slow := fromNative(s, native)
	same(t, &fast, &slow, text)
	return true
}

func same(t interface {
	Errorf(string, ...any)
	Helper()
}, fast, slow *Body, text string) {
	t.Helper()
	if len(fast.Attrs) != len(slow.Attrs) || len(fast.Blocks) != len(slow.Blocks) {
		t.Errorf("%d attributes and %d blocks, not %d and %d\n%s", len(fast.Attrs), len(fast.Blocks), len(slow.Attrs), len(slow.Blocks), text)
		return
	}
	ctx := &hcl.EvalContext{
		Variables: map[string]cty.Value{"a": cty.ObjectVal(map[string]cty.Value{"b": cty.StringVal("v"), "c": cty.NumberIntVal(1)})},
		Functions: map[string]function.Function{"upper": stdlib.UpperFunc},
	}
	for i := range fast.Attrs {
		x, y := fast.Attrs[i], slow.Attrs[i]
		if x.Name != y.Name || x.NameAt != y.NameAt {
			t.Errorf("attribute %q at %v, not %q at %v\n%s", x.Name, x.NameAt, y.Name, y.NameAt, text)
			continue
		}
		vx, dx := x.Value(ctx)
		vy, dy := y.Value(ctx)
		if len(dx) != len(dy) {
			t.Errorf("%s: diagnostics %v, not %v\n%s", x.Name, dx, dy, text)
			continue
		}
		for j := range dx {
			if dx[j].Error() != dy[j].Error() {
				t.Errorf("%s: %v, not %v\n%s", x.Name, dx[j], dy[j], text)
			}
		}
		if len(dx) == 0 && !vx.RawEquals(vy) {
			t.Errorf("%s is %#v, not %#v\n%s", x.Name, vx, vy, text)
		}
	}
	for i := range fast.Blocks {
		x, y := &fast.Blocks[i], &slow.Blocks[i]
		if x.Kind != y.Kind || x.Head != y.Head || strings.Join(x.Labels, "\x00") != strings.Join(y.Labels, "\x00") {
			t.Errorf("block %q %q at %v, not %q %q at %v\n%s", x.Kind, x.Labels, x.Head, y.Kind, y.Labels, y.Head, text)
			continue
		}
		same(t, &x.Body, &y.Body, text)
	}
}

var oddities = []string{
	"", "\n", "# c", "// c\n", "a = 1", "a = 1 # c", "a=1\nb=2\n", "a = 1 b = 2", "a = \"x\" \"y\"", "b {}", "b { }", "b { a = 1 }", "b { a = 1\n}", "b {\n a = 1 }",
	"b \"l\" m {\n}\n", "b {\n} c {\n}", "b { c {} }", "a = 1.5", "a = 1.", "a = 1e3", "a = 01", "a = -1", "a = 1-1", "a = 1a", "a = 100000000000000000000000",
	"a = [1, 2,]", "a = [1 2]", "a = [,]", "a = [\n1,\n2\n]", "a = [\n1\n,2]", "a = { b = 1 c = 2 }", "a = { b = 1, c = 2, }", "a = {\nb = 1\nc : 2\n}", "a = { b = 1,\n\n c = 2 }",
	"a = { \"b\" = 1, b = 2 }", "a = { 1 = 2 }", "a = { b\n= 1 }", "a = { b =\n1 }", "a = { b = 1\n, c = 2 }", "a = { (a.b) = 1 }", "a = { a.b = 1 }", "a = { for k, v in a : k => v }", "a = [for x in [1] : x]",
	"a = true", "a = truex", "a = true.x", "a = null", "a = nul", "a = { true = 1 }", "a = \"\\n\"", "a = \"${a.b}\"", "a = \"$${a.b}\"", "a = \"$$${a.b}\"", "a = \"%{ if true }x%{ endif }\"", "a = \"%%{x}\"", "a = \"$\"", "a = \"100%\"", "a = \"$a\"", "a = \"$\\{\"",
	"a = <<E\nx\nE\n", "a = <<-E\n  x\n  E\n", "a = /* c */ 1", "a = 1 /* c */", "/* c */", "a == 1", "a => 1", "a = = 1", "a =", "a = \n1", "a = a.b + \n 1", "a = (a.b +\n \"x\")", "a = upper(\n\"x\"\n)", "a = upper(\"}\")", "a = [\"]\", a.b]",
	"a = a.b == \"}\" ? 1 : 2", "a = \"${upper(\"}\")}\"", "a = \"${a.b\n}\"", "a = a.b # \"", "b { a = a.b }", "b { a = a.b # }\n}", "b { a = [a.b, {}] }", "a = {}", "a = []", "a = [[], {}]", "a = \"\u00e9\"", "a = \"e\u0301\"", "\u00e9 = 1", "a\u00e9 = 1", "a = { \u00e9 = 1 }", "\ufeffa = 1", "a = 1\r\n", "a = \"x\ny\"", "a = 'x'", "a ! 1", "a",
	"_a = 1", "-a = 1", "a-b = 1", "a-", "1a = 2", "a = a.b[0]", "a = a[\"b\"]", "a = a.*.b", "a = !true", "a = true && false", "a = true\n&& false", "a = 1 > 0", "a = ...", "b \"x${a}\" {\n}", "b \"x\\n\" {\n}", "b x.y {\n}", "b [x] {\n}", "b = {\n}\n", "b {\n a = 1\n a = 2\n}\n", "a = 1\na = 2\n", "a = \"x\" # y\n# z\n\n", "\ta\t=\t1\t", "}", "b {", "b \"x", "a = \"x", "a = [", "a = {", "a = (", "a = \"${", "a = ${a}", "a = @", "a = 1 }", "b {\n}}\n", "a = {b=1}}", "a = [\n# c\n1, # d\n]", "a = {\n# c\nb = 1 # d\n}", "a = { b = 1 # d }\n}", "a = { b = { c = [ 1, { d = \"e\" } ] } }", "a = 5.0", "a = 0.1", "a = \"\"", "a = \"\\\"\"", "a = { \"x y\" = 1 }", "a = { x-y = 1 }", "a = {b==1}", "a = {b::1}", "a = {b=>1}",
	"a = <<E\nE\n", "a = <<E\nx\nE", "a = <<E\nx\nE \n", "a = <<E \nx\nE\n", "a = <<E\n${a.b}E\nE\n", "a = <<E\n${\nE\n}\nE\n", "a = <<E\n${<<E\nx\nE\n}\nE\n", "a = <<E\n$${ \" # \\\n$\nE\n",
	"a = { b = <<-E\n  x\n  E\n c = 1 }", "a = upper(<<E\n)\nE\n)", "a = <<E\nx\nE\n== 1", "b { a = <<E\nx\nE\n}", "a = \"${<<E\nx\nE\n}\"", "a = <<-E\n  %{ if true ~}\n  x\n  %{ endif ~}\n  E\n",
	"b {\n a = 1\n c {\n  d = \"e\"\n }\n}\n", "b \"a\"\n{\n}\n", "b # c\n{\n}\n", "b { # c\n}\n", "a = true ? 1 : 2", "a = \"x\" == \"x\"", "a = {}.b", "a = [1][0]", "a = \"x\".y", "a = 1.x", "a = 1 .x",
}

// ordinary returns one of the configurations that the tests and benchmarks of package hcl load.
func ordinary(t testing.TB, name string) string {
	t.Helper()
	text, err := os.ReadFile("../../testdata/ordinary/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestQuickAgrees(t *testing.T) {
	for _, text := range oddities {
		agree(t, text)
	}
	quick := 0
	for _, text := range []string{fmt.Sprintf(ordinary(t, "literal.txt"), 1, 1, 1), ordinary(t, "for_each.txt"), strings.ReplaceAll(ordinary(t, "shop.txt"), "\t", "  ")} {
		if agree(t, text) {
			quick++
		}
	}
	if quick != 3 {
		t.Errorf("only %d of 3 ordinary files are read quickly", quick)
	}
	rapid.Check(t, func(t *rapid.T) {
		agree(t, strings.Join(rapid.SliceOfN(rapid.SampledFrom(oddities), 1, 6).Draw(t, "lines"), rapid.SampledFrom([]string{"\n", " ", "", ","}).Draw(t, "between")))
	})
	pieces := []string{"a", "b", " ", " ", "=", "=", "\n", "\n", "{", "}", "[", "]", "(", ")", "\"", "\"", "1", ".", ",", ":", "${", "%{", "$", "#", "//", "true", "null", "a.b", "upper", "\\", "-", "?", "é", "for", "<<", "<<E\n", "<<-E\n", "\nE\n", "x = 1\n", "b {\n", "}\n"}
	rapid.Check(t, func(t *rapid.T) {
		agree(t, strings.Join(rapid.SliceOfN(rapid.SampledFrom(pieces), 0, 14).Draw(t, "pieces"), ""))
	})
}

// No text makes the reader fail or go on for ever.
func FuzzQuickAgrees(f *testing.F) {
	for _, text := range oddities {
		f.Add(text)
	}
	f.Add(ordinary(f, "shop.txt"))
	f.Fuzz(func(t *testing.T, text string) { agree(t, text) })
}
