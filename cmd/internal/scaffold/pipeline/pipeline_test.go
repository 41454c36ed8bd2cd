package pipeline

import (
	"path/filepath"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/berthdev/berth/cmd/internal/scaffold"
	"github.com/berthdev/berth/hcl"
)

func TestParseRemote(t *testing.T) {
	for url, want := range map[string]string{
		"https://github.com/acme/shop":               "github.com acme/shop",
		"https://user:token@GitHub.com/acme/a.b.git": "github.com acme/a.b",
		"git@github.com:acme/shop.git":               "github.com acme/shop",
		"git@github.com-work:acme/shop.git":          "github.com acme/shop",
		"work:acme/shop":                             "github.com acme/shop",
		"ssh://git@ssh.github.com:443/acme/shop.git": "github.com acme/shop",
		"https://git.example/group/team/shop.git/":   "git.example group/team/shop",
		"/srv/git/shop.git":                          " ",
		"https://github.com/acme/${shop}":            " ",
	} {
		if r, ok := ParseRemote(GitHub, url); r.Host+" "+r.Path != want || ok != (want != " ") {
			t.Errorf("%s: got %+v, want %s", url, r, want)
		}
	}
}

// The drills run the workflows of a published release in a repository's root. These are the other cases.
func TestFilesForUnpublishedBuildInSubdirectory(t *testing.T) {
	for _, service := range []string{GitHub, GitLab} {
		for _, previews := range []bool{false, true} {
			p := Pipeline{Service: service, Stack: "shop", Namespace: "shop", Previews: previews, PreviewPrefix: "shop-pr-", Cluster: "7a669f19780a96da", Revision: "ef38018e",
				Repository: Repository{Host: service + ".com", Path: "acme/shop", Branch: "release/live", Dir: "apps/shop"}}
			files, err := p.Files()
			if err != nil {
				t.Fatal(err)
			}
			if err := yaml.Unmarshal(files[0].Data, new(yaml.Node)); err != nil {
				t.Errorf("%s: %v", files[0].Path, err)
			}
			root := t.TempDir()
			if err := scaffold.Write(root, files); err != nil {
				t.Fatal(err)
			}
			if _, diags := hcl.Load(filepath.Join(root, p.Dir, AccessDir), hcl.Options{}); len(diags) > 0 {
				t.Errorf("%s: %+v", service, diags)
			}
			p.Branch = "a$(b)"
			if _, err := p.Files(); err == nil {
				t.Errorf("the branch %s is accepted", p.Branch)
			}
		}
	}
}
