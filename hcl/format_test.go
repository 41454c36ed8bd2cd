package hcl

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"

	"github.com/berthdev/berth/cluster/clustertest/seeds"
)

func TestFormat(t *testing.T) {
	const ugly, pretty = "a=1\nlong   = 2\nb \"x\" {\nc=1\n}\n", "a    = 1\nlong = 2\nb \"x\" {\n  c = 1\n}\n"
	dir := write(t, map[string]string{
		"b.hcl": ugly, "a.hclvars": "x=1\n", "ok.hcl": pretty, "broken.hcl": "a = \n", "sub/c.hcl": ugly, ".hidden/d.hcl": ugly, "x.txt": ugly, "j.hcl.json": "{}",
	})
	found, diags := Format(dir, FormatOptions{})
	if len(found) != 2 || filepath.Base(found[0].File) != "a.hclvars" || string(found[1].After) != pretty || !found[1].Changed() {
		t.Errorf("found %v", found)
	}
	if len(diags) != 1 || !strings.HasSuffix(diags[0].Range.File, "broken.hcl") {
		t.Errorf("diagnostics %v", diags)
	}
	if d := found[1].Diff(); !strings.Contains(d, "\n-a=1\n") || !strings.Contains(d, "\n+a    = 1\n") || !strings.Contains(d, "--- old/") {
		t.Errorf("diff %s", d)
	}
	if b, err := os.ReadFile(filepath.Join(dir, "b.hcl")); err != nil || string(b) != ugly {
		t.Error("it wrote without being asked to")
	}
	if found, _ := Format(dir, FormatOptions{Recursive: true, Write: true}); len(found) != 3 {
		t.Errorf("recursively found %d", len(found))
	}
	if found, _ := Format(dir, FormatOptions{Recursive: true}); len(found) != 0 {
		t.Errorf("formatted files are not in canonical form: %v", found)
	}
	found, diags = Format("-", FormatOptions{Stdin: strings.NewReader(ugly)})
	if len(diags) > 0 || len(found) != 1 || string(found[0].After) != pretty {
		t.Errorf("stdin: %v %v", found, diags)
	}
	if _, diags := Format(filepath.Join(dir, "x.txt"), FormatOptions{}); !diags.HasErrors() {
		t.Error("formatted a file that is not ours")
	}
	if _, diags := Format(filepath.Join(dir, "nothing"), FormatOptions{}); !diags.HasErrors() {
		t.Error("formatted nothing")
	}
}

// What stands behind an expression of several lines in a heredoc stays where it belongs, and
// a minus sign stays at its number.
func TestFormatTemplates(t *testing.T) {
	const pretty = `job "report" {
  labels = {
    text = <<-EOT
      to ${join(", ", [
        for p in ["a", "b"] : upper(p)
      ])}
      %{for n in [
        -1, 2, # two
      ]~}
      ${n}
      %{endfor~}
    EOT
    next = "${-1} %{if -1 < 0}below%{endif}" # a comment
  }

  values = [<<EOT
${<<EOU
  in ${[
    1]
  [0]}
EOU
}
EOT
    , { for i in [1] : i => -i if -i < 0 }, 3 - 2
  ]
  last = true
}
`
	after, diags := FormatSource("x.hcl", []byte(pretty))
	if diags.HasErrors() || string(after) != pretty {
		t.Errorf("%v\n%s", diags, after)
	}
	after, diags = FormatSource("x.hcl", []byte("a = \"${- 1}\"\nb = {for i in [1]: i => - i}\n"))
	if want := "a = \"${-1}\"\nb = { for i in [1] : i => -i }\n"; diags.HasErrors() || string(after) != want {
		t.Errorf("%v\n%s", diags, after)
	}
}

// A file keeps its encoding, byte-order mark and line ends.
func TestFormatKeepsTheFile(t *testing.T) {
	const ugly, pretty = "a=\"ö\" # x\r\nbcd=<<EOT\n  text\r\nEOT\r\nc=1\re=1", "a   = \"ö\" # x\r\nbcd = <<EOT\n  text\r\nEOT\r\nc   = 1\re   = 1"
	for _, in := range []func(string) string{func(s string) string { return s }, func(s string) string { return "\ufeff" + s }, inUTF16} {
		after, diags := FormatSource("x.hclvars", []byte(in(ugly)))
		if diags.HasErrors() || string(after) != in(pretty) {
			t.Errorf("%v %q", diags, after)
		}
	}
}

// Formatting changes blanks between tokens and nothing else, and once is enough.
func TestFormatKeepsValues(t *testing.T) {
	expressions := []string{
		"-1", "a.if - 1", "\"x${- 1}y\"", "[\n1,\n- 2 ]", "{for k, v in a :k=>- v if - v<0}", "f( a , [\n{b=1}\n]...)", "\"%{ if true ~} a %{ else }b%{endif}\"",
		"<<EOT\n  text ${ E }\n%{ if a }\n x %{ endif }\nEOT\n", "<<-EOT\n    ${join(\",\", [\n  E ,\n 1 ])} # none\n      more\n    EOT\n", "a ? - 1 : (\n b )", "<<EOT\nEOT\n",
	}
	seed, _ := seeds.Span(1, 1)
	random := rand.New(rand.NewPCG(seed, 2))
	var expression func(depth int) string
	expression = func(depth int) string {
		e := expressions[random.IntN(len(expressions))]
		inner := "a"
		if depth < 3 && strings.Contains(e, "E ") {
			inner = expression(depth + 1)
		}
		return strings.Replace(e, "E ", inner, 1)
	}
	var body func(depth int) string
	body = func(depth int) string {
		var b strings.Builder
		for i := range 4 {
			switch random.IntN(6) {
			case 0:
				fmt.Fprintf(&b, "%*s# remark\n", random.IntN(4), "")
			case 1:
				if depth < 3 {
					fmt.Fprintf(&b, "b \"x\" {\n%s}\n", body(depth+1))
				}
			case 2:
				fmt.Fprintf(&b, "o%d= {\n x  = %s\n}\n", i, strings.TrimSuffix(expression(0), "\n"))
			default:
				fmt.Fprintf(&b, "%*sv%d=%s // last\n", random.IntN(9), "", i, strings.TrimSuffix(expression(0), "\n"))
			}
		}
		return strings.ReplaceAll(b.String(), "EOT // last", "EOT")
	}
	tokens := func(text []byte) string {
		var b strings.Builder
		all, _ := hclsyntax.LexConfig(text, "", hcl.InitialPos)
		for _, t := range all {
			fmt.Fprintf(&b, "%s %q\n", t.Type, t.Bytes)
		}
		return b.String()
	}
	formatted := 0
	for range 200 {
		text := []byte(body(0))
		once, diags := FormatSource("x.hcl", text)
		if diags.HasErrors() {
			continue // a heredoc within a bracket that has to be closed in its line
		}
		formatted++
		if got, want := tokens(once), tokens(text); got != want {
			t.Fatalf("other tokens:\n%s\n-- became\n%s", text, once)
		}
		if twice, _ := FormatSource("x.hcl", once); string(twice) != string(once) {
			t.Fatalf("the second run changes\n%s\n-- to\n%s", once, twice)
		}
	}
	if formatted < 100 {
		t.Errorf("only %d texts were formatted", formatted)
	}
}

func TestDiff(t *testing.T) {
	const same = "b = 2\nc = 3\nd = 4\ne = 5\n"
	f := Formatted{File: "main.hcl", Before: []byte("a=1\n" + same + same + "z=9\n"), After: []byte("a = 1\n" + same + same + "z = 9\n")}
	const want = "--- old/main.hcl\n+++ new/main.hcl\n" +
		"@@ -1,4 +1,4 @@\n-a=1\n+a = 1\n b = 2\n c = 3\n d = 4\n" +
		"@@ -7,4 +7,4 @@\n c = 3\n d = 4\n e = 5\n-z=9\n+z = 9\n"
	if got := f.Diff(); got != want {
		t.Errorf("got\n%s", got)
	}
}

// However many lines change, the diff removes and adds no others.
func TestDiffOfManyLines(t *testing.T) {
	f := Formatted{File: "main.hcl", Before: []byte(strings.Repeat("b {\na=1\nc=2\n}\n", 200) + "z=9")}
	f.After, _ = FormatSource(f.File, f.Before)
	d := f.Diff()
	if strings.Count(d, "\n-a=1\n-c=2\n+  a = 1\n+  c = 2\n }\n") != 200 || strings.Count(d, "\n-") != 401 || !strings.Contains(d, "\n+z = 9\n") {
		t.Errorf("got\n%s", d)
	}
}

// TestFormatRefusesAStrayTemplateEnd has the end of a template sequence outside any template.
func TestFormatRefusesAStrayTemplateEnd(t *testing.T) {
	if _, diags := FormatSource("main.hcl", []byte("~}\n<<-EOT")); !diags.HasErrors() {
		t.Error("it is accepted")
	}
}
