package hcl

import (
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/textfile"
)

func TestTerraformOutputs(t *testing.T) {
	const (
		text    = `{"x": {"sensitive": false, "type": "string", "value": "a"}}`
		set     = `{"x": {"sensitive": false, "type": ["set", "string"], "value": ["a"]}}`
		object  = `{"x": {"sensitive": false, "type": ["object", {"ip": "string"}], "value": {"ip": "a"}}}`
		secrets = `{"x": {"sensitive": true, "type": "string", "value": "hunter2"}, "y": {"sensitive": true, "type": "string", "value": "hunter2"}}`
	)
	for _, c := range []struct {
		config, file, condition string
		warnings                int
	}{
		{`variable "x" { type = string }`, text, `var.x == "a"`, 0},
		{`variable "x" { type = string }`, string(textfile.Encode([]byte(text), []byte("\xff\xfe\r\x00\n\x00"))), `var.x == "a"`, 0},
		{`variable "x" { type = map(any) }`, object, `var.x.ip == "a"`, 0},
		{`variable "x" { type = object({ ip = optional(string) }) }`, object, `var.x.ip == "a"`, 0},
		{`variable "x" { type = string }`, secrets, `issensitive(var.x)`, 0},
		{`variable "x" { type = map(string) }`, strings.Replace(object, `"a"`, `"a", "added": "b"`, 1), `length(var.x) == 2`, 0},
		{`variable "x" { type = map(string) }`, strings.Replace(object, `"ip": "a"`, ``, 1), `length(var.x) == 0`, 0},
		{`variable "x" { default = 1 }`, `{}`, `var.x == 1`, 0},
		{machinesSettings + `variable "x" {}`, set, `var.x == toset(["a"])`, 0},

		// These have the same meaning in earlier releases.
		{`variable "x" {}`, text, `var.x.value == "a"`, 1},
		{`variable "x" { type = object({ value = string }) }`, text, `var.x.value == "a"`, 0},
		{`variable "x" { type = object({ type = string }) }`, text, `var.x.type == "string"`, 0},
		{`variable "x" { type = map(string) }`, text, `var.x.value == "a"`, 0},
		{`variable "x" {}`, `{"x": {"type": "string", "value": "a"}}`, `var.x.value == "a"`, 0},
		{`variable "x" {}`, `{"x": {"sensitive": true, "type": "TXT", "value": "a"}}`, `var.x.value == "a"`, 0},
	} {
		dir := write(t, map[string]string{"main.hcl": c.config, "tf.json": c.file})
		console, diags := NewConsole(dir, Options{Vars: []VarArgument{{File: "tf.json"}}})
		if answer, wrong := console.Evaluate(c.condition); answer.Text != "true" || len(diags) != c.warnings {
			t.Errorf("%s with %s: got %q, %v, %v", c.config, c.file, answer.Text, diags, wrong)
		}
		for name, kept := range console.r.files {
			if strings.Contains(string(kept), "hunter2") {
				t.Errorf("%s keeps a sensitive output: %s", name, kept)
			}
		}
	}
}
