package syntax

import (
	"fmt"
	"strings"
	"testing"

	"github.com/hashicorp/hcl/v2/hclwrite"
)

// Formatting lexes a file once, whatever it contains, and so allocates less than hclwrite alone, which
// does not even check the syntax.
func TestFormatLexesOnce(t *testing.T) {
	blocks := strings.Repeat(fmt.Sprintf(ordinary(t, "literal.txt"), 1, 1, 1), 20)
	for name, text := range map[string]string{
		"literals":  blocks,
		"signs":     blocks + "a = \"${-1}\"\n",
		"heredocs":  blocks + "a = {\n  b = <<-EOT\n    ${[\n      1,\n    ][0]}\n  EOT\n}\n",
		"non-ASCII": blocks + "a = \"größer\u00a0als\" # 名前\n",
		"CRLF":      strings.ReplaceAll(blocks, "\n", "\r\n"),
	} {
		src := []byte(text)
		alone := testing.AllocsPerRun(1, func() { hclwrite.Format(src) })
		got := testing.AllocsPerRun(1, func() {
			if _, diags := Format(src, "x.hcl"); diags.HasErrors() {
				t.Fatal(diags)
			}
		})
		if got > alone {
			t.Errorf("%s: %.0f allocations, and hclwrite alone needs %.0f", name, got, alone)
		}
	}
}

func TestFormatHeredocWithoutFinalNewline(t *testing.T) {
	for text, want := range map[string]string{
		"a=<<E\n${ b }\nE":       "a = <<E\n${b}\nE",
		"a=<<-E\n ${[\n1]}\n  E": "a = <<-E\n ${[\n1]}\n  E",
	} {
		if got, diags := Format([]byte(text), "x.hcl"); diags.HasErrors() || string(got) != want {
			t.Errorf("%q became %q, not %q: %v", text, got, want, diags)
		}
	}
}
