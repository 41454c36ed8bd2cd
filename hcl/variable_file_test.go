package hcl

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

// withFile loads a configuration with the variable "v" and a variable file whose name has no suffix. It
// returns the value as JSON, and all diagnostics with the lines that they quote.
func withFile(t *testing.T, variable, file string) (value, messages string) {
	t.Helper()
	dir := write(t, map[string]string{"values": file, "main.hcl": "variable \"v\" {\n" + variable + "\n}\n" + `
variable "service" { default = "" }
output "v" { value = nonsensitive(sensitive(jsonencode(var.v))) }`})
	c, diags := Load(dir, Options{Vars: []VarArgument{{File: filepath.Join(dir, "values")}}})
	for _, d := range diags {
		messages += fmt.Sprintf("%s %+v\n", show(d), d.Snippet)
	}
	if c != nil {
		value = fmt.Sprint(c.Outputs["v"].Value)
	}
	return value, strings.ReplaceAll(messages, dir, "")
}

const passwordVariable = "type = string\nsensitive = true"

func TestVariableFileFormats(t *testing.T) {
	for _, file := range []string{
		`v = "a"`, "# v: b\n\nv = \"a\"\n", "// v: b\nv = \"a\"", "/*\nv: b\n*/\nv = \"a\"", `{"v": "a"}`, "\ufeff\r\n{\"service\": \"web\",\r\n\"v\": \"a\"}",
		"v: a", "# v = b\n---\nv: a\n...\n", "\ufeffv: a\r\n", "\"v\" : 'a'\n---\n", "\xff\xfev\x00:\x00 \x00a\x00",
		"service: &s a\nv: *s", "<<: [{v: a}, {v: b}]", "<<: {v: b}\nv: a", "v: >-\n  a\n",
	} {
		if got, messages := withFile(t, passwordVariable, file); got != `"a"` || messages != "" {
			t.Errorf("%q: %s %s", file, got, messages)
		}
	}
}

func TestYAMLKeepsTheTextOfStrings(t *testing.T) {
	for _, text := range []string{"0123", "1e3", "no", "True", "0x1F", "1_000", "1.10", "+1", "-0", ".inf", "2024-01-02", "12:30", "a#b", "${a}", "123456789012345678901234567890", "0.1", "true"} {
		for variable, form := range map[string]string{passwordVariable: "%s", "type = list(string)": "\n- %s", "type = map(object({ a = optional(string) }))": "\n k:\n  a: %s", "": "%s"} {
			got, messages := withFile(t, variable, "v: "+fmt.Sprintf(form, text))
			if !strings.Contains(got, `"`+text+`"`) && (variable != "" || got != text) || messages != "" {
				t.Errorf("%s for %q: %s %s", text, variable, got, messages)
			}
		}
	}
}

func TestYAMLFollowsTheType(t *testing.T) {
	for _, c := range [][3]string{
		{"type = list(number)", "[1e3, 0o644, 0x10, 1_000, 1.50, '7']", "[1000,420,16,1000,1.5,7]"},
		{"type = list(bool)", "[true, False, yes, off]", "[true,false,true,false]"},
		{"type = map(string)", "{no: 1.10, 010: ~}", `{"010":null,"no":"1.10"}`},
		{"type = tuple([string, number])", "[1e3, 1e3]", `["1e3",1000]`},
		{"type = number", "null", "null"},
		{passwordVariable, "!!null", "null"},
		{passwordVariable, `"null"`, `"null"`},
		{passwordVariable, "!!str null", `"null"`},
		{"", "{a: 1, b: true, c: null, d: []}", `{"a":1,"b":true,"c":null,"d":[]}`},
	} {
		if got, messages := withFile(t, c[0], "v: "+c[1]); got != c[2] || messages != "" {
			t.Errorf("%s: %s %s", c[1], got, messages)
		}
	}
}

func TestVariableFileMistakes(t *testing.T) {
	laughs := "a0: &a0 [hunter2]\n"
	for i := range 30 {
		laughs += fmt.Sprintf("a%d: &a%[1]d [*a%d, *a%[2]d]\n", i+1, i)
	}
	const encrypted = "ENC[AES256_GCM,data:hunter2,iv:AA==,tag:AA==,type:str]"
	for _, c := range []struct{ variable, file, at, says string }{
		{passwordVariable, "v: null", "1", "!!null for no value"},
		{"type = string", "service: a\nv: #hunter2", "2", "begins with #"},
		{passwordVariable, "v: !hunter2", "1", "as a tag"},
		{passwordVariable, "v: &hunter2 b", "1", "as an anchor"},
		{passwordVariable, "service: a\nv: *hunter2", "2", "is an alias"},
		{passwordVariable, "service: a\nv: @hunter2", "2", "in quotation marks"},
		{passwordVariable, "service: a\nv: hunter2: b", "2", "in quotation marks"},
		{passwordVariable, "v: {{hunter2}}", "1", "has to be a string"},
		{passwordVariable, "v:hunter2", "1", "a space after the colon"},
		{passwordVariable, "- hunter2", "1", "NAME: VALUE"},
		{passwordVariable, "v: hunter2\nv: b", "2", "in line 1 already"},
		{passwordVariable, "v: hunter2\n---\nv: b", "2", "Another document"},
		{passwordVariable, "v:\n\ta: hunter2", "2", "indented with a tab"},
		{passwordVariable, "```yaml\nv: |\n  hunter2:a\n  hunter2==\n```", "1", "as in Markdown"},
		{passwordVariable, "v:\u00a0hunter2\nservice: a", "1", "no-break space"},
		{passwordVariable, "my key: a\nv: |\n  hunter2:a\n  hunter2==", "1", "unknown variable"},
		{passwordVariable, "<<: hunter2", "1", "takes a mapping"},
		{passwordVariable, "v: &a [hunter2, *a]", "1", "contains itself"},
		{passwordVariable, "v: &a {<<: *a}", "1", "contains itself"},
		{passwordVariable, laughs, "15", "stand for too much"},
		{passwordVariable, "v: " + strings.Repeat("[", 200) + strings.Repeat("]", 200), "1", "levels deep"},
		{passwordVariable, "\nv: {hunter2: a}", "", "line 2, does not fit"},
		{"type = number", "{service: a}\nv: 1", "1", "Invalid JSON"},
		{"type = number", "v: 0644", "1", "octal"},
		{"type = number", "v: 1e99999999", "1", "too large"},
		{passwordVariable, "{\n\"v\": hunter2}", "2", "Invalid JSON"},
		{"type = string", "v=0123", "1", "String written as a number"},
		{"type = string", "v=2024-01-02", "1", "String written as a number"},
		{passwordVariable, "v = 0123", "1", "Secret written as a number"},
		{passwordVariable, "service: a\nv: " + encrypted, "2", "<(sops --decrypt FILE)"},
		{passwordVariable, "{\n\"data\": \"" + encrypted + "\"}", "2", "<(sops --decrypt FILE)"},
		{passwordVariable, "v=" + encrypted + "\nsops_mac=" + encrypted, "1", "--output-type json"},
	} {
		_, got := withFile(t, c.variable, c.file)
		if c.at != "" && !strings.HasPrefix(got, "values:"+c.at+":") || !strings.Contains(got, c.says) || strings.Contains(got, "hunter2") || strings.Count(got, "\n") != 1 {
			t.Errorf("%.60q: %s", c.file, got)
		}
	}
}

func TestEncryptedValuesFromOtherSources(t *testing.T) {
	const main, encrypted = `variable "v" {}`, "ENC[AES256_GCM,data:AA==,iv:AA==,tag:AA==,type:str]"
	_, automatic := Load(write(t, map[string]string{"main.hcl": main, "s.auto.hclvars.json": `{"v": "` + encrypted + `"}`}), Options{})
	_, environment := Load(write(t, map[string]string{"main.hcl": main}), Options{Environ: []string{"BERTH_VAR_v=" + encrypted}})
	for says, diags := range map[string]object.Diagnostics{"Rename it": automatic, "BERTH_VAR_v is still encrypted": environment} {
		if len(diags) != 1 || !diags.HasErrors() || !strings.Contains(diags[0].Detail, says) {
			t.Errorf("%s: %v", says, diags)
		}
	}
}
