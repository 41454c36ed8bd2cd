package hcl_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/composed"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/hcl"
)

// Without masters, only the text of a ciphertext matters.
var dbCiphertext = object.Ciphertext{
	Scope:   object.CiphertextScope{Cluster: "00112233aabbccdd", Namespaces: []string{"default", "pr-*"}, Objects: []string{"secret.db", "resource.vault.main"}},
	Payload: []byte("age-encryption.org/v1 and all that follows it"),
}.String()

func loadWithCiphertext(t *testing.T, value, main string) (*hcl.Configuration, object.Diagnostics) {
	dir := filepath.Join(t.TempDir(), "app")
	for name, text := range map[string]string{
		"berth.hclvars":  fmt.Sprintf("\nhidden = %q\n", value),
		"db.enc":         value + "\r\n",
		"main.hcl":       main + "\nvariable \"hidden\" { sensitive = true }\n",
		"pass/main.hcl":  "variable \"value\" {}\noutput \"value\" { value = var.value }\n",
		"vault/main.hcl": "variable \"open\" { default = \"\" }\nvariable \"users\" {\n  sensitive = true\n  default = {}\n}\n",
		"fixed/main.hcl": fmt.Sprintf("secret \"db\" { data = { k = %q } }\n", value),
	} {
		file := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return hcl.Load(dir, hcl.Options{})
}

func inSecret(expression string) string { return `secret "db" { data = { k = ` + expression + ` } }` }

func TestCiphertextReachesSecrets(t *testing.T) {
	for _, main := range []string{
		inSecret(`var.hidden`),
		inSecret(`file("db.enc")`),
		inSecret(`trimspace(indent(4, file("db.enc")))`),
		inSecret(`jsondecode(jsonencode([var.hidden]))[0]`),
		inSecret(`replace(file("db.enc"), "\n", "")`),
		inSecret(`lookup({}, "none", var.hidden)`),
		inSecret(`yamldecode("k: ${var.hidden}").k`),
		inSecret(`module.pass.value`) + "\nmodule \"pass\" {\n  source = \"./pass\"\n  value = var.hidden\n}",
		"secret \"db\" {\n  namespace = \"pr-12\"\n  binary_data = { k = var.hidden }\n}",
	} {
		cfg, diags := loadWithCiphertext(t, dbCiphertext, main)
		if diags.HasErrors() {
			t.Errorf("%s: %v", main, diags)
			continue
		}
		v, _ := cfg.Objects[0].Object.(*object.Secret).SensitiveValue("k")
		if _, plain := v.Reveal(); plain || v.Encrypted != dbCiphertext {
			t.Errorf("%s: plain is %v, and the ciphertext is %q", main, plain, v.Encrypted)
		}
	}
}

func TestCiphertextIsNeverAPlainValue(t *testing.T) {
	const vault = "resource_type \"vault\" { source = \"./vault\" }\n"
	container := func(line string) string {
		return "job \"j\" {\n  pod {\n    container \"c\" {\n      image = \"app:1\"\n      " + line + "\n    }\n  }\n}"
	}
	for _, c := range []struct{ value, main, want string }{
		{dbCiphertext[:len(dbCiphertext)-9], inSecret(`var.hidden`), "(from berth.hclvars:2) is a damaged ciphertext"},
		{dbCiphertext[3:], inSecret(`var.hidden`), "damaged ciphertext"},
		{strings.Replace(dbCiphertext, "pr-*", "qa-*", 1), inSecret(`var.hidden`), "damaged ciphertext"},
		{strings.Replace(dbCiphertext, ":v1:", ":v2:", 1), inSecret(`var.hidden`), "newer release"},
		{dbCiphertext[:len(dbCiphertext)-9], inSecret(`"db://${var.hidden}@db"`), "damaged ciphertext"},
		{dbCiphertext[:len(dbCiphertext)-9], inSecret(`urlencode(var.hidden)`), "an argument is encrypted"},
		{dbCiphertext, inSecret(`"'${replace(var.hidden, "'", "''")}'"`), "passed to replace"},
		{dbCiphertext, inSecret(`"key: ${indent(2, var.hidden)}"`), "passed to indent"},
		{dbCiphertext, inSecret(`format("p=%q", var.hidden)`), "passed to format"},
		{dbCiphertext, inSecret(`format("%v", [var.hidden])`), "passed to format"},
		{dbCiphertext, inSecret(`yamlencode({ p = "a\n${var.hidden}" })`), "jsonencode accepts it"},
		{dbCiphertext, inSecret(`urlencode(urlencode(urlencode(var.hidden)))`), "more than 2 times"},
		{dbCiphertext, inSecret(`join(",", [for i in range(502) : var.hidden])`), "more than 500"},
		{dbCiphertext + strings.Repeat("#", 1<<20), inSecret(`var.hidden`), "may be larger"},
		{dbCiphertext, `secret "db" { data = { certificate = "-----BEGIN ${var.hidden}", key = "" } }`, "TLS certificate"},
		{dbCiphertext, `secret "db" { binary_data = { k = "AAAA${var.hidden}" } }`, "Put it into data"},
		{dbCiphertext, `secret "other" { data = { k = "p=${var.hidden}" } }`, "is used in secret.other"},
		{dbCiphertext, `config_map "c" { data = { k = urlencode(file("db.enc")) } }`, "is not decrypted"},
		{dbCiphertext, vault + `resource "vault" "main" { users = { a = "a:${var.hidden}" } }`, "only a secret can have"},
		{dbCiphertext, vault + `resource "vault" "main" { users = urlencode(var.hidden) }`, "only a secret can have"},
		{"", inSecret(`yamldecode("p: ENC[AES256_GCM,data:AA==,type:str]").p`), "still encrypted by SOPS"},
		{dbCiphertext, inSecret(`base64encode(var.hidden)`), "an argument is encrypted"},
		{dbCiphertext, inSecret(`sha256(var.hidden)`), "an argument is encrypted"},
		{dbCiphertext, inSecret(`upper(file("db.enc"))`), "an argument is encrypted"},
		{dbCiphertext, inSecret(`base64decode(var.hidden)`), "an argument is encrypted"},
		{dbCiphertext, inSecret(`format("%.8s", var.hidden)`), "an argument is encrypted"},
		{dbCiphertext, `secret "db" { binary_data = { k = filebase64("db.enc") } }`, "not filebase64"},
		{dbCiphertext, `secret "other" { data = { k = var.hidden } }`, "encrypted for secret.db or resource.vault.main, and is used in secret.other"},
		{dbCiphertext, "secret \"db\" {\n  namespace = \"prod\"\n  data = { k = var.hidden }\n}", "namespace default or pr-*, and is used in prod"},
		{dbCiphertext, `config_map "c" { data = { k = file("db.enc") } }`, "is not decrypted"},
		{dbCiphertext, container(`env = { P = "` + dbCiphertext + `" }`), "is not decrypted"},
		{dbCiphertext, container(`args = [nonsensitive(var.hidden)]`), "is not decrypted"},
		{dbCiphertext, "output \"o\" {\n  value = [var.hidden]\n  sensitive = true\n}", "Outputs are not decrypted"},
		{dbCiphertext, vault + `resource "vault" "main" { open = file("db.enc") }`, "is not decrypted"},
		{dbCiphertext, vault + `resource "vault" "main" { users = { a = var.hidden, b = "plain" } }`, "both ciphertexts and plain values"},
		{dbCiphertext, `resource_type "fixed" { source = "./fixed" }`, "in the files of a resource type"},
	} {
		_, diags := loadWithCiphertext(t, c.value, c.main)
		if len(diags) != 1 || !diags.HasErrors() || !strings.Contains(diags[0].Detail, c.want) || diags[0].Range == nil {
			t.Errorf("%s\nwant one error with a place and %q, got %+v", c.main, c.want, diags)
		}
	}
}

// Once it is filled in, a composed value is what the expression gives for the plain value.
func TestComposedValueEqualsPlainValue(t *testing.T) {
	wrapped := "  " + dbCiphertext[:70] + "\r\n  " + dbCiphertext[70:] + "\r\n"
	valueOf := func(given, expression, plain string) string {
		t.Helper()
		cfg, diags := loadWithCiphertext(t, given, inSecret(expression))
		if diags.HasErrors() {
			t.Fatalf("%s: %v", expression, diags)
		}
		secret := cfg.Objects[0].Object.(*object.Secret)
		if text, ok := secret.Spec.Data["k"].Reveal(); ok {
			return text
		}
		parts, err := composed.Parse(secret, "k", secret.Spec.Data["k"].Encrypted)
		if err != nil {
			t.Fatalf("%s: %v", expression, err)
		}
		text, _ := parts.Fill(func(object.Ciphertext) (string, error) { return plain, nil })
		return text
	}
	for _, plain := range []string{"hunter2", " p@ss/\"w\\ö<&'\n\t: #\u2028 "} {
		for _, expression := range []string{
			`"ä = ${var.hidden}\nb = ${var.hidden}${var.hidden}abc\n"`,
			`"db://a:${urlencode(var.hidden)}@db"`,
			`urlencode(var.hidden)`,
			`urlencode("a b:${var.hidden}")`,
			`jsonencode({ p = var.hidden, url = ["db://${urlencode(var.hidden)}", "a\n${var.hidden}"] })`,
			`urlencode(jsonencode(var.hidden))`,
			`format("%s:%s:%03d", "a", var.hidden, 1)`,
			`join(",", ["a", var.hidden])`,
			`replace("p=PASSWORD", "PASSWORD", var.hidden)`,
			`templatestring("p=$${jsonencode(p)}", { p = var.hidden })`,
		} {
			if got, want := valueOf(wrapped, expression, plain), valueOf(plain, expression, ""); got != want {
				t.Errorf("%s: got %q, want %q", expression, got, want)
			}
		}
		if got := valueOf(wrapped, `"(${file("db.enc")})"`, plain); got != "("+plain+")" {
			t.Errorf("a file gives %q", got)
		}
		document := valueOf(wrapped, `yamlencode({ p = "${var.hidden} and ${var.hidden} ${var.hidden}" })`, plain)
		if got := valueOf(document, `yamldecode(var.hidden).p`, ""); got != plain+" and "+plain+" "+plain {
			t.Errorf("%s is read as %q", document, got)
		}
	}
}
