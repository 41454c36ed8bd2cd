package config

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/seal"
	"github.com/berthdev/berth/cluster/textfile"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/hcl"
)

const generatedSite = `
berth {
  stack     = "shop"
  namespace = "shop"
}
variable "password" { sensitive = true }
variable "user" { sensitive = true }
variable "tokens" {
  type      = map(string)
  sensitive = true
}
variable "note" { default = "" }
module "db" {
  source   = "./db"
  password = var.password
}
service "db" {
  selector = { app = "db" }
  port "sql" { port = 5432 }
}
secret "api" {
  data = { url = "postgres://${var.user}:${urlencode(var.password)}@${service.db.address}/shop" }
}
secret "unrelated" {
  data = { user = "${var.user}@${service.db.address}", token = var.tokens["a"] }
}
`

const generatedModule = `
variable "password" { sensitive = true }
secret "db" {
  namespace = "data"
  data      = { password = var.password }
}
`

// generation is a configuration in a directory, and the keyring of its cluster.
type generation struct {
	dir     string
	keyring *seal.Keyring
	printed bytes.Buffer
	request SecretGeneration
}

func newGeneration(t *testing.T, files map[string]string) *generation {
	keyring, err := seal.Generate(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	g := &generation{dir: t.TempDir(), keyring: keyring}
	files["main.hcl"], files["db/main.hcl"] = generatedSite, generatedModule
	for name, text := range files {
		os.MkdirAll(filepath.Dir(filepath.Join(g.dir, name)), 0o755)
		os.WriteFile(filepath.Join(g.dir, name), []byte(text), 0o644)
	}
	return g
}

func (g *generation) run(t *testing.T, file string, names ...string) ([]GeneratedSecret, error) {
	s := &cli.Session{Ctx: t.Context(), Env: os.Getenv, Flags: &cli.Globals{Chdir: g.dir}}
	s.Stdin, s.Stdout, s.Stderr = strings.NewReader(""), &g.printed, &g.printed
	key := g.keyring.PublicKey()
	g.request.Names, g.request.Key = names, &key
	g.request.Vars = VariableFlags{VarFile: []variable{{text: filepath.Join(g.dir, file)}}}
	return GenerateSecrets(s, g.request)
}

func TestGeneratedSecrets(t *testing.T) {
	for _, c := range []struct{ file, content, begins string }{
		{"empty.hclvars", "", `password = "`},
		{"empty.json", "", "{\n  \"password\": "},
		{"empty.yaml", "", `password: "`},
		{"unended.hclvars", `note = "x" # why`, "note     = \"x\" # why\npassword = "},
		{"windows.hclvars", "\ufeffnote = \"x\"\r\n", "\ufeffnote     = \"x\"\r\npassword = "},
		{"utf16.hclvars", string(textfile.Encode([]byte("# x\n"), []byte("\xff\xfe"))), "\xff\xfe#\x00 \x00x\x00\n\x00p\x00"},
		{"object.json", "{\r\n  \"note\": \"}\"\r\n}", "{\r\n  \"note\": \"}\",\r\n  \"password\": "},
		{"json.hclvars", "{}", "{\n  \"password\": "},
		{"yaml.hclvars", "note: x\n", "note: x\npassword: "},
	} {
		t.Run(c.file, func(t *testing.T) {
			g := newGeneration(t, map[string]string{c.file: c.content})
			generated, err := g.run(t, c.file, "password")
			if err != nil || len(generated) != 1 || generated[0].Scope.String() != ":data,shop:secret.api,secret.db" {
				t.Fatalf("generated %v, %v\n%s", generated, err, &g.printed)
			}
			written, _ := os.ReadFile(generated[0].File)
			if !strings.HasPrefix(string(written), c.begins) {
				t.Errorf("the file has %q, want it to begin with %q", written, c.begins)
			}
			cfg, diags := hcl.Load(g.dir, hcl.Options{Unset: true, Vars: []hcl.VarArgument{{File: generated[0].File}}})
			if diags.HasErrors() {
				t.Fatal(diags)
			}
			var plain string
			for _, x := range cfg.Objects {
				if secret, ok := x.Object.(*object.Secret); ok && secret.Name == "db" {
					plain, err = g.keyring.Decrypt(secret, "password")
				}
			}
			if !regexp.MustCompile(`^[A-Za-z0-9]{32}$`).MatchString(plain) || plain == standIn {
				t.Fatalf("the masters read %q, %v", plain, err)
			}
			if strings.Contains(string(written)+g.printed.String(), plain) {
				t.Error("the plain value was revealed")
			}
			_, err = g.run(t, c.file, "password")
			if again, _ := os.ReadFile(generated[0].File); err != nil || !bytes.Equal(again, written) {
				t.Errorf("a second run left %q, %v", again, err)
			}
		})
	}
}

func TestGenerationWritesNothing(t *testing.T) {
	t.Setenv("BERTH_VAR_user", "")
	for _, c := range []struct{ name, variables, file, content, want string }{
		{"value in another file", "password", "berth.hclvars", `password = "x"`, ""},
		{"value in the environment", "user", "out", "", ""},
		{"default", "note", "out", "", ""},
		{"misspelled", "pasword", "out", "", "declares no variable"},
		{"not a string", "tokens", "out", "", "map(string)"},
		{"not sensitive", "x", "x.hcl", `variable "x" {}`, "is not sensitive"},
		{"one of two is unused", "password x", "x.hcl", `variable "x" { sensitive = true }`, "reaches no secret"},
		{"passphrase of a backup", "password", "x.hcl", `secret "x" { data = { passphrase = var.password } }`, "lost with the cluster"},
		{"hashed", "password", "x.hcl", `secret "x" { data = { x = sha256(var.password) } }`, "an argument is encrypted"},
		{"broken file", "password", "out", `password = "x`, "out"},
		{"Latin-1", "password", "out", "# caf\xe9\n", "Save it as UTF-8"},
		{"ended document", "password", "out", "note: x\n...\n", "would no longer be valid"},
	} {
		t.Run(c.name, func(t *testing.T) {
			files := map[string]string{c.file: c.content}
			g := newGeneration(t, files)
			_, err := g.run(t, "out", strings.Fields(c.variables)...)
			if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error()+g.printed.String(), c.want) {
				t.Errorf("got %v, want %q\n%s", err, c.want, &g.printed)
			}
			if written, _ := os.ReadFile(filepath.Join(g.dir, "out")); string(written) != files["out"] {
				t.Errorf("the file has %q", written)
			}
		})
	}
}

func TestReplacedSecrets(t *testing.T) {
	for file, content := range map[string]string{
		"a.hclvars": "# password = \"x\"\r\npassword = \"old\" # kept\r\n",
		"a.json":    `{"note": "kept", "password": "old"}`,
		"a.yaml":    "password: 'old'\nnote: kept\n",
	} {
		g := newGeneration(t, map[string]string{file: content})
		g.request.Existing = RefuseExisting
		if _, err := g.run(t, file, "password"); err == nil {
			t.Errorf("%s: the value was replaced without a request", file)
		}
		g.request.Existing = ReplaceExisting
		for _, namespaces := range [][]string{{"pr-*"}, nil} { // the second value keeps the scope of the first
			g.request.Namespaces = namespaces
			if _, err := g.run(t, file, "password"); err != nil {
				t.Fatal(file, err, &g.printed)
			}
			written, _ := os.ReadFile(filepath.Join(g.dir, file))
			ciphertext := regexp.MustCompile(`"berth-encrypted:[^"]*:data,pr-\*,shop:[^"]*"`)
			if got := ciphertext.ReplaceAllString(string(written), `"old"`); got != strings.ReplaceAll(content, "'", `"`) || got == string(written) {
				t.Errorf("%s: %s", file, written)
			}
		}
	}
}
