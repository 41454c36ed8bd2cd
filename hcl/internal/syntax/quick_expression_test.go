package syntax

import (
	"reflect"
	"strings"
	"testing"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"pgregory.net/rapid"
)

var commonExpressions = []string{
	`var.a-b`, `"${a}"`, `"${a}${b}"`, `"team/web:${var.tag}"`, `"${f("x")} y"`, `f()`, "f(\n  a,\n  {},\n)",
	`merge(local.labels, { app = "web", "a/b" = a })`, "{\n  NAME = \"web\"\n  URL  = \"http://${local.host}/web\"\n}",
}

// The trees are compared with all their ranges, also after random edits of the text.
func TestQuickExpressionsAgree(t *testing.T) {
	check := func(t rapid.TB, text string) bool {
		start := hcl.Pos{Line: 3, Column: 7, Byte: 40}
		got := quickExpression(text, "x.hcl", start)
		if got == nil {
			return false
		}
		if want, diags := hclsyntax.ParseExpression([]byte(text), "x.hcl", start); len(diags) > 0 || !reflect.DeepEqual(got, want) {
			t.Fatalf("%q is %#v, but hclsyntax returns %#v and %v", text, got, want, diags)
		}
		return true
	}
	pieces := append(strings.Fields(`a . , = : :: ( ) { } [ ] " $ ${ %{ ~ \ # // /* - _ 1 * ... é for true null`), "", " ", "\t", "\n")
	pieces = append(pieces, commonExpressions...)
	for _, text := range commonExpressions {
		if !check(t, text) {
			t.Errorf("%q is left to hclsyntax", text)
		}
		for at := range text {
			for _, piece := range pieces {
				check(t, text[:at]+piece+text[at:])
				check(t, text[:at]+piece+text[at+1:])
			}
		}
	}
	rapid.Check(t, func(t *rapid.T) {
		text := rapid.SampledFrom(commonExpressions).Draw(t, "text")
		for range 20 {
			from := rapid.IntRange(0, len(text)).Draw(t, "from")
			to := rapid.IntRange(from, len(text)).Draw(t, "to")
			if edited := text[:from] + rapid.SampledFrom(pieces).Draw(t, "piece") + text[to:]; check(t, edited) {
				text = edited
			}
		}
	})
}
