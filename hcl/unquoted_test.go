package hcl

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Texts without quotation marks are the commonest mistake in variable files. Each has its cure,
// and none shows the value of a sensitive variable.
func TestTextsWithoutQuotationMarks(t *testing.T) {
	dir := write(t, map[string]string{"main.hcl": "variable \"env\" {}\nvariable \"size\" {}\nvariable \"password\" { sensitive = true }\n"})
	for text, want := range map[string]string{
		"env = prod\nsize = \"1\"\npassword = \"a\"\n":         `env = "prod"`,
		"env = \"prod\"\nsize = 5m\npassword = \"a\"\n":        `size = "5m"`,
		"env = eu west\nsize = \"1\"\npassword = \"a\"\n":      `env = "eu west"`,
		"env = \"prod\"\nsize = \"1\"\npassword = hunter2\n":   `password = "…"`,
		"env = \"prod\"\nsize = \"1\"\npassword = \"hunter2\n": `a quotation mark too few`,
	} {
		file := filepath.Join(t.TempDir(), "x.hclvars")
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		_, diags := Load(dir, Options{Vars: []VarArgument{{File: file}}})
		if len(diags) != 1 || !strings.Contains(diags[0].Detail, want) || strings.Contains(diags[0].Detail+diags[0].Summary+diags[0].Snippet, "hunter2") {
			t.Errorf("%q: %+v", text, diags)
		}
	}
}
