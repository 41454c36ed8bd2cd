package hcl

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func directoryWithSettings(t *testing.T, settings string) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "app")
	text := "berth {\n" + settings + `
}
variable "env" { type = string }
variable "key" {
  default   = "hunter2"
  sensitive = true
}
locals { name = "x" }
output "stack" { value = berth.stack }
`
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "main.hcl"), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestMistakesInTheBerthBlock(t *testing.T) {
	for settings, want := range map[string]string{
		`stack = local.name`:       "only to variables",
		`stack = berth.namespace`:  "only to variables",
		`stack = var.missing`:      `no variable "missing"`,
		`stack = upper(var.env)`:   `"DEV" is not a name`,
		`stack = "a-${var.key}"`:   "sensitive variable",
		`stack = null`:             "must be a string",
		`namespace = [var.env]`:    "must be a string",
		`cluster = "c-${var.env}"`: "not the ID of a cluster",
	} {
		dir, o := directoryWithSettings(t, settings), Options{Environ: []string{"BERTH_VAR_env=dev"}}
		_, diags := Load(dir, o)
		if len(diags) != 1 || !strings.Contains(diags[0].Detail, want) || strings.Contains(diags[0].Detail, "hunter2") {
			t.Errorf("%s: want one error with %q, got %v", settings, want, diags)
		}
		id, _ := IdentityWith(dir, o)
		err := map[byte]error{'s': id.StackErr, 'n': id.NamespaceErr, 'c': id.ClusterErr}[settings[0]]
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: the identity has the error %v, want %q", settings, err, want)
		}
	}
}

func TestStackWithoutAValueIsNotTheDirectory(t *testing.T) {
	dir := directoryWithSettings(t, `stack = "shop-${var.env}"`)
	if stack, namespace, ok := Identify(dir); stack != "" || namespace != "default" || !ok {
		t.Errorf("Identify returns %q, %q, %v", stack, namespace, ok)
	}
	cfg, diags := Load(dir, Options{Unset: true})
	if len(diags) > 0 || len(cfg.Outputs) > 0 {
		t.Errorf("in an editor berth.stack must be unknown and no mistake: %v", diags)
	}
	console, _ := NewConsole(dir, Options{})
	if answer, diags := console.Evaluate("berth.stack"); len(diags) != 1 || !strings.Contains(diags[0].Detail, "env") {
		t.Errorf("the console answers %q, %v", answer.Text, diags)
	}
}
