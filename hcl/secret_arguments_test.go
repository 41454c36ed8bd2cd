package hcl

import (
	"slices"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

const secretAndReader = `secret "db" { data = { p = "x" } }
pod "other" {
  container "c" {
    image = "a"
    args  = ["-p", secret.db.data.p, "$${secret.db.data.p}"]
    env   = { P = secret.db.data.p }
    liveness {
      exec { command = ["a", secret.db.data.p] }
    }
  }
}
`

func TestSecretsInCommands(t *testing.T) {
	for _, test := range []struct{ lines, want string }{
		{`args = ["--requirepass", secret.db.data.p]`, "args[1]"},
		{`command = concat(["a"], ["${self.name}:${secret.db.data.p}", "b"])`, "command[1]"},
		{`before_stop = ["a", secret.db.data.p]` + "\nargs = [secret.db.data.p]", "args[0] before_stop[1]"},
		{"readiness {\nexec { command = [\"a\", \"-p${secret.db.data.p}\"] }\n}", "readiness.exec.command[1]"},
		{`args = ["$${secret.db.data.p}", secret.db.data.p]`, "args[1]"},
		{`args = ["$${secret.db.data.p}"]`, ""},
		{`args = pod.other.container["c"].args`, "args[1]"},
		{`args = pod.other.container["c"].liveness.exec.command`, "args[1]"},
		{"env = pod.other.container[\"c\"].env\nargs = [secret.db.data.p]", "args[0]"},
	} {
		objects := mustLoad(t, write(t, map[string]string{"main.hcl": secretAndReader + containerWith(test.lines)}), Options{}).Objects
		for _, d := range objects {
			if web, ok := d.Object.(*object.Deployment); ok {
				pod := web.Template()
				reads := slices.Contains(pod.ReadRefs("default"), object.Ref{Kind: object.KindSecret, Namespace: "default", Name: "db"})
				if got := strings.Join(pod.Containers[0].SecretArguments, " "); got != test.want || reads != (got != "") {
					t.Errorf("%s: secrets in %q, want %q; reads the secret: %v", test.lines, got, test.want, reads)
				}
			}
		}
	}
}

func TestTextThatLooksLikeASecret(t *testing.T) {
	for lines, want := range map[string]string{
		`env = { A = "$${secret.db.data.p}" }`:                "16:7 Text that looks like a secret",
		`args = ["${secret.db.data.p} $${secret.x.data.y}"]`:  "16:8 Text that looks like a secret; secret.x.data.y",
		`args = ["${secret.db.data.p} $${secret.db.data.p}"]`: "16:8 Text that looks like a secret",
		`work_dir = secret.db.data.p`:                         "16:12 Secret is not allowed here",
	} {
		_, diags := Load(write(t, map[string]string{"main.hcl": secretAndReader + containerWith(lines)}), Options{})
		matches(t, diags, "main.hcl:"+want)
		if released := strings.HasPrefix(lines, "env"); diags.HasErrors() == released {
			t.Errorf("%s: only env gets a warning instead of an error: %v", lines, diags)
		}
	}
}
