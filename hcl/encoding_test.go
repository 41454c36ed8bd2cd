package hcl

import (
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/berthdev/berth/hcl/internal/values"
)

func inUTF16(s string) string {
	b := []byte{0xff, 0xfe}
	for _, u := range utf16.Encode([]rune(s)) {
		b = binary.LittleEndian.AppendUint16(b, u)
	}
	return string(b)
}

// Files as editors and scripts save them are read, or refused with one error that says why.
func TestFilesAsTheyAreSaved(t *testing.T) {
	const native, json = "config_map \"a\" {\n  data = { owner = \"Jörg\" }\n}\n", "{\"config_map\": {\"a\": {\"data\":\n{\"owner\": \"Jörg\"}}}}\n"
	latin := func(s string) string { return strings.ReplaceAll(s, "ö", "\xf6") }
	for _, test := range []struct{ what, file, text, refused string }{
		{"plain", "main.hcl", native, ""},
		{"mark", "main.hcl", "\ufeff" + native, ""},
		{"carriage returns", "main.hcl", strings.ReplaceAll(native, "\n", "\r\n"), ""},
		{"Latin-1", "main.hcl", latin(native), "main.hcl:2: Byte 0xf6 is no character in UTF-8"},
		{"UTF-16", "main.hcl", inUTF16(native), ""},
		{"UTF-16 without a mark", "main.hcl", strings.TrimPrefix(inUTF16("a = 1"), "\xff\xfe"), "main.hcl:1: The file is in UTF-16LE"},
		{"JSON", "main.hcl.json", json, ""},
		{"JSON with a mark", "main.hcl.json", "\ufeff" + json, ""},
		{"JSON in Latin-1", "main.hcl.json", latin(json), "main.hcl.json:2: Byte 0xf6 is no character in UTF-8"},
		{"JSON in UTF-16", "main.hcl.json", inUTF16(json), ""},
		{"variables in Latin-1", "berth.hclvars.json", latin(`{"x": "ö"}`), "berth.hclvars.json:1: Byte 0xf6"},
	} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, test.file), []byte(test.text), 0o600); err != nil {
			t.Fatal(err)
		}
		if strings.Contains(test.file, "vars") {
			if err := os.WriteFile(filepath.Join(dir, "main.hcl"), []byte(native), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		c, diags := Load(dir, Options{})
		if test.refused == "" {
			if len(diags) > 0 || len(c.Objects) != 1 || values.Of(c.Objects[0].Object).GetAttr("data").AsValueMap()["owner"].AsString() != "Jörg" {
				t.Errorf("%s: %+v", test.what, diags)
			}
			continue
		}
		if len(diags) != 1 {
			t.Errorf("%s: %d errors", test.what, len(diags))
			continue
		}
		if got := fmt.Sprintf("%s:%d: %s", diags[0].Range.File, diags[0].Range.Start.Line, diags[0].Detail); !strings.HasPrefix(strings.TrimPrefix(got, dir+"/"), test.refused) {
			t.Errorf("%s: %s", test.what, got)
		}
	}
	_, diags := Load("testdata", Options{Vars: []VarArgument{{Assignment: "x=J\xfcrg"}}})
	if len(diags) == 0 {
		t.Error("a variable in Latin-1 was taken")
	}
}

// Code that was typed in a word processor or copied from a web page has one error, which says
// where else its cause is; blanks are blanks.
func TestTypography(t *testing.T) {
	for _, test := range []struct{ text, want string }{
		{"output \"o\" {\n\u00a0\u00a0value\u00a0=\u00a0\"a\u00a0b\"\n}\n\ufefflocals {}\n", ""},
		{"output \"o\" {\n  value = “a b”\n}\noutput “p” {\n}\n", "2: Strings are written in straight double quotation marks, \"…\", and not in “. There are more in line 4."},
		{"output \"o\" {\n  value = 'a b'\n}\n", "2: Strings are written in straight double quotation marks, \"…\", and not in '."},
		{"output \"o\" {\n  value = 2 – 1\n}\n", "2: Write - for –."},
		{"output \"o\" {\n  value = 1\u200b\n}\n", "2: There is a character here that cannot be seen, U+200B."},
		{"output \"o\" {\n  value = = “a”\n}\n", "2: Expected the start of an expression"},
	} {
		b, diags := ParseNative([]byte(test.text), "main.hcl")
		switch {
		case test.want == "":
			if diags.HasErrors() || len(b.Blocks) != 2 {
				t.Errorf("%q: %v", test.text, diags)
			} else if v, _ := b.Blocks[0].Body.Attributes["value"].Expr.Value(nil); v.AsString() != "a\u00a0b" {
				t.Errorf("%#v", v)
			}
		case len(diags) == 0:
			t.Errorf("%q is read", test.text)
		default:
			if got := fmt.Sprintf("%d: %s", diags[0].Subject.Start.Line, diags[0].Detail); !strings.HasPrefix(got, test.want) || strings.Contains(diags[0].Detail, "quotation") && len(diags) > 1 {
				t.Errorf("%q: %s (%d errors)", test.text, got, len(diags))
			}
		}
	}
}

func TestHeredocs(t *testing.T) {
	for _, test := range []struct{ what, text, want string }{
		{"no newline behind the marker", "locals {\n  x = <<EOT\nhello\nEOT\n}\noutput \"o\" {\n  value = local.x\n}", "hello\n"},
		{"a loop as Terraform's manual writes it", `output "o" {
  value = <<-EOT
    hosts:
    %{ for h in ["a", "b"] ~}
      - ${h}
    %{ endfor ~}
    ports: [1]
  EOT
}`, "hosts:\n  - a\n  - b\nports: [1]\n"},
		{"strip markers within a line", "output \"o\" {\n  value = <<-EOT\n    a ${\"b\" ~}   c\n      ${\"d\"}\n  EOT\n}", "a bc\n  d\n"},
		{"markers on both sides", `output "o" {
  value = <<-EOT
    hosts:
      %{~ for h in ["a", "b"] ~}
      - ${h}
      %{~ endfor ~}
    ports: [1]
  EOT
}`, "    hosts:\n      - a\n      - b\n    ports: [1]\n"}, // as Terraform does: the blanks that "%{~" takes were the least
		{"without a dash", "output \"o\" {\n  value = <<EOT\n  %{ if true ~}\n    x\n  %{ endif ~}\nEOT\n}", "      x\n  "},
	} {
		for _, end := range []string{"\n", "\r\n", "\r"} { // the same text, wherever it is checked out
			c, diags := Load(write(t, map[string]string{"main.hcl": strings.ReplaceAll(test.text, "\n", end)}), Options{})
			if diags.HasErrors() {
				t.Errorf("%s, lines end with %q: %+v", test.what, end, diags)
			} else if got := c.Outputs["o"].Value; got != test.want {
				t.Errorf("%s, lines end with %q: %q, not %q", test.what, end, got, test.want)
			}
		}
		if _, diags := FormatSource("main.hcl", []byte(test.text)); diags.HasErrors() {
			t.Errorf("%s: fmt: %+v", test.what, diags)
		}
	}
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "main.hcl"), []byte("output \"o\" {\n  value = <<EOT \nWelcome!\nIt's 5 o'clock.\nEOT\n}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, diags := Load(dir, Options{}); len(diags) != 1 || diags[0].Summary != "Space after a heredoc marker" || diags[0].Range.Start.Line != 2 {
		t.Errorf("%+v", diags)
	}
}
