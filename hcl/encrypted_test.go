package hcl_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/composed"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/seal"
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
		inSecret(`trimspace(file("db.enc"))`),
		inSecret(`jsondecode(jsonencode([var.hidden]))[0]`),
		inSecret("<<E\n  " + dbCiphertext + "\nE\n"),
		inSecret(`lookup({}, "none", var.hidden)`),
		inSecret(`yamldecode("k: ${file("db.enc")}").k`),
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
		{dbCiphertext, inSecret(`"'${replace(var.hidden, "'", "''")}'"`), "an argument is encrypted"},
		{dbCiphertext, inSecret(`"key: ${indent(2, var.hidden)}"`), "an argument is encrypted"},
		{dbCiphertext, inSecret(`format("p=%q", var.hidden)`), "an argument is encrypted"},
		{dbCiphertext, inSecret(`format("%v", [var.hidden])`), "an argument is encrypted"},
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
		{dbCiphertext, vault + `resource "vault" "main" { users = chomp(var.hidden) }`, "trim the value in the resource type"},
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
	for _, plain := range []string{"hunter2", "line\r\n", " p@ss/\"w\\ö<&'\n\t: #\u2028 "} {
		for _, expression := range []string{
			`"ä = ${var.hidden}\nb = ${var.hidden}${var.hidden}abc\n"`,
			`"db://a:${urlencode(var.hidden)}@db"`,
			`urlencode(var.hidden)`,
			`"${var.hidden}\n"`,
			`jsonencode(" ${var.hidden}")`,
			`jsonencode({ (var.hidden) = "admin" })`,
			`trimspace(var.hidden)`,
			`trimspace(" a${var.hidden} ")`,
			`"(${urlencode(chomp(var.hidden))})"`,
			`var.hidden != "" && var.hidden != null && [var.hidden] != [] ? var.hidden : "none"`,
			`try(tolist(var.hidden)[0], { a = var.hidden }.b, var.hidden)`,
			`yamldecode(yamlencode({ p = var.hidden })).p`,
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

func TestNothingComputesWithACiphertext(t *testing.T) {
	for _, expression := range []string{
		`replace(P, "a b", "")`, `replace("a", "/a/", P)`, `trimprefix(P, "x")`, `split(";", P)[0]`, `base64encode(P)`, `length(P)`,
		`sort([P, "c"])[0]`, `distinct([P, "a"])[0]`, `length(toset([P, "a"]))`, `contains([P], "a")`, `index(["a"], P)`, `lookup({}, P, "")`,
		`format(P)`, `format("%d", P)`, `tonumber(P)`, `max(P, 1)`, `element(["a"], P)`, `jsondecode(P)`, `yamldecode(P)`, `yamldecode("k: ${P}").k`,
		`templatestring(P, {})`, `templatestring("$${p + 1}", { p = P })`,
		`P == "a"`, `[P] != ["a"]`, `P + 1`, `-P`, `!P`, `P < 1`, `P && true`, `P ? 1 : 2`, `{ a = 1 }[P]`, `[for x in [1] : x if P][0]`,
	} {
		for _, form := range []string{`%s`, `try(%s, "")`, `can(try(%s))`} {
			main := inSecret(fmt.Sprintf(form, strings.ReplaceAll(expression, "P", "var.hidden")))
			_, diags := loadWithCiphertext(t, dbCiphertext, main)
			if !diags.HasErrors() || form != "%s" && !strings.Contains(diags[0].Detail, "is encrypted") {
				t.Errorf("%s: %+v", main, diags)
			}
		}
	}
}

func TestYAMLIsFoldedByThePlainValue(t *testing.T) {
	ring, err := seal.Generate("")
	if err != nil {
		t.Fatal(err)
	}
	valueOf := func(given string) *object.Secret {
		cfg, diags := loadWithCiphertext(t, given, inSecret(`yamlencode({ db = [{ dsn = "host=db password=${var.hidden} a b ${var.hidden} c d" }] })`))
		if diags.HasErrors() {
			t.Fatal(diags)
		}
		return cfg.Objects[0].Object.(*object.Secret)
	}
	for length := 1; length < 60; length++ {
		plain := strings.Repeat("x", length)
		encrypted, _ := ring.PublicKey().Encrypt([]byte(plain), []string{"default"}, []string{"secret.db"})
		want, _ := valueOf(plain).Spec.Data["k"].Reveal()
		if got, err := ring.Decrypt(valueOf(encrypted), "k"); err != nil || got != want {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
	}
}
