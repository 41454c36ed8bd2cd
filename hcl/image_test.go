package hcl

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

func fixedTag(image Image) (string, error) { return image.Repository + ":src-1", nil }

func imageWith(lines ...string) string {
	return "image \"api\" {\n" + strings.Join(lines, "\n") + "\n}\n"
}

// expectOnly checks that there is one diagnostic with this summary, or none if the summary is empty.
func expectOnly(t *testing.T, diags object.Diagnostics, summary string) {
	t.Helper()
	var got []string
	for _, d := range diags {
		got = append(got, d.Summary)
	}
	if strings.Join(got, "; ") != summary {
		t.Errorf("got %v, want %q", diags, summary)
	}
}

func TestImages(t *testing.T) {
	dir := write(t, map[string]string{
		"main.hcl": `
image "api" {
  context    = "../api"
  dockerfile = "docker/Dockerfile"
  args       = { N = 1, UNSET = null }
  secrets    = { npm = sensitive("s3cret") }
  platforms  = ["linux/arm64", "linux/amd64"]
}
image "off" {
  enabled = false
  context = "."
}
module "Shop" {
  source   = "./shop"
  for_each = toset(["eu/West"])
}
deployment "web" {
  pod {
    container "web" { image = module.Shop["eu/West"].refs[1] }
  }
}
`,
		"more.hcl.json": `{"image": {"svc": {"for_each": {"a": "x"}, "context": "${each.value}", "push": "localhost:5000/${each.key}"}}}`,
		"shop/main.hcl": `
image "job" {
  count      = 2
  context    = "${path.module}/app"
  dockerfile = "${path.module}/Dockerfile.${count.index}"
}
output "refs" { value = image.job[*].ref }
`})
	c := mustLoad(t, dir, Options{ImageRef: fixedTag, Stack: "other"})
	var got []string
	for _, image := range c.Images {
		context, _ := filepath.Rel(image.Directories[0], image.Context)
		dockerfile, _ := filepath.Rel(image.Directories[0], image.Dockerfile)
		got = append(got, strings.Join([]string{image.Address, image.Ref, context, dockerfile}, " "))
	}
	want := []string{
		`image.api berth.invalid/api:src-1 ../api ../api/docker/Dockerfile`,
		`image.svc["a"] localhost:5000/a:src-1 x x/Dockerfile`,
		`module.Shop["eu/West"].image.job[0] berth.invalid/shop-eu-west/job-0:src-1 shop/app shop/Dockerfile.0`,
		`module.Shop["eu/West"].image.job[1] berth.invalid/shop-eu-west/job-1:src-1 shop/app shop/Dockerfile.1`,
	}
	if !slices.Equal(got, want) {
		t.Fatalf("got\n%s", strings.Join(got, "\n"))
	}
	api := c.Images[0]
	secret, _ := api.Secrets["npm"].Reveal()
	if got := fmt.Sprintln(api.Stack, api.Args, api.Platforms, secret); got != "other map[N:1] [linux/amd64 linux/arm64] s3cret\n" {
		t.Errorf("got the attributes %s", got)
	}
	if got := object.TemplateOf(c.Objects[0].Object).Containers[0].Image; got != c.Images[3].Ref {
		t.Errorf("the container has the image %s", got)
	}

	mustLoad(t, dir, Options{})
	if _, diags := Load(dir, Options{Read: machines}); !diags.HasErrors() {
		t.Error("a configuration for a plan has an unknown image")
	}
}

func TestImageErrors(t *testing.T) {
	const here = `context = "."`
	const secret = "secret \"db\" { data = { k = \"v\" } }\n"
	for _, c := range []struct{ text, want string }{
		{imageWith(), "Missing attribute"},
		{imageWith(`contxt = "."`), "Unknown attribute"},
		{imageWith(here, `args {}`), "Unknown block"},
		{imageWith(here) + imageWith(here), "Duplicate name"},
		{imageWith(`context = null`), "Invalid context"},
		{imageWith(`context = "https://git.example/app.git"`), "Invalid context"},
		{imageWith(`context = sensitive(".")`), "Sensitive context"},
		{imageWith(`context = image.api.ref`), "Cycle of references"},
		{imageWith(here, `args = ["A=1"]`), "Invalid args"},
		{imageWith(here, `args = { A = sensitive("x") }`), "Sensitive build argument"},
		{imageWith(here, `args = { A = "berth-encrypted:v1:x" }`), "Sensitive build argument"},
		{secret + imageWith(here, `args = { A = secret.db.data.k }`), "Sensitive build argument"},
		{secret + imageWith(here, `secrets = secret.db.data`), "Build secret cannot be read"},
		{imageWith(here, `secrets = { a = "berth-encrypted:v1:x" }`), "Build secret cannot be read"},
		{imageWith(here, `secrets = { "a,b" = "s3cret" }`), "Invalid secrets"},
		{imageWith(here, `target = "--all"`), "Invalid target"},
		{imageWith(here, `platforms = ["arm64"]`), "Invalid platforms"},
		{imageWith(here, `push = true`), "Invalid push"},
		{imageWith(here, `push = "registry.example/api:1"`), "Invalid push"},
		{imageWith(here) + `output "o" { value = image.app.ref }`, "No such image"},
		{imageWith(here, `count = 1`) + `output "o" { value = image.api.ref }`, "Which one?"},
		{`module "m" { source = "./m" }`, "Invalid context"},
		{`resource_type "m" { source = "./m" }`, "Not in a resource type"},
	} {
		t.Run(c.want, func(t *testing.T) {
			dir := write(t, map[string]string{"main.hcl": c.text, "m/main.hcl": imageWith(here) + `output "o" { value = image.api.ref }`})
			_, diags := Load(dir, Options{ImageRef: fixedTag})
			expectOnly(t, diags, c.want)
			if strings.Contains(asJSON(t, diags), "s3cret") {
				t.Error("the error shows the secret")
			}
		})
	}
}

func TestImagesOfRemoteModules(t *testing.T) {
	const allowed, own = "source = \"x::m\"\nallow_builds = true\n", "context = path.module\n"
	for _, c := range []struct{ call, image, want string }{
		{allowed, own, ""},
		{`source = "x::m"`, own, "Builds are not allowed"},
		{"source = \"x::m\"\nallow_builds = false", own, "Builds are not allowed"},
		{`source = "x::m"`, own + "enabled = false", ""},
		{`source = "./wrapper"`, own, "Builds are not allowed"},
		{"source = \"./wrapper\"\nallow_builds = true", own, ""},
		{`source = "x::m//allowing"`, own, "Builds are not allowed; Not in a module"},
		{allowed, `context = path.root`, "Context outside the module"},
		{allowed, `context = "${path.module}/out"`, "Context outside the module"},
		{allowed, own + `dockerfile = "out/Dockerfile"`, "Dockerfile outside the module"},
		{allowed + `in = sensitive("x")`, own + `secrets = { a = var.in }`, ""},
		{allowed, own + `secrets = { a = file("main.hcl") }`, "Build secret is not an input"},
		{allowed + `in = "registry.example/a"`, own + `push = var.in`, ""},
		{allowed, own + `push = "registry.example/a"`, "Repository is not an input"},
	} {
		t.Run(c.want, func(t *testing.T) {
			dir := write(t, map[string]string{
				"main.hcl":         "module \"m\" {\n" + c.call + "\n}\n",
				"wrapper/main.hcl": `module "m" { source = "x::m" }`,
				"Dockerfile":       "FROM scratch\n",
			})
			remote := write(t, map[string]string{
				"main.hcl":          imageWith(c.image) + `variable "in" { default = "" }`,
				"allowing/main.hcl": "module \"m\" {\n" + allowed + "}\n",
			})
			if err := os.Symlink(dir, filepath.Join(remote, "out")); err != nil {
				t.Fatal(err)
			}
			_, diags := Load(dir, Options{ImageRef: fixedTag, Modules: elsewhere(map[string]string{"m": remote})})
			expectOnly(t, diags, c.want)
		})
	}
}

// Configurations of earlier releases use the words image and allow_builds for other things.
func TestImageIsNotReserved(t *testing.T) {
	dir := write(t, map[string]string{
		"main.hcl": `
variable "image" { default = { web = "web:1" } }
resource_type "image" { source = "./m" }
resource "image" "image" { allow_builds = "a" }
module "image" {
  source       = "./m"
  allow_builds = "b"
}
deployment "image" {
  pod {
    dynamic "container" {
      for_each = { for name, image in var.image : name => image }
      iterator = image
      labels   = [image.key]
      content { image = "${image.value}${resource.image.image.image}${module.image.image}" }
    }
  }
}
`,
		"m/main.hcl": "variable \"allow_builds\" { type = string }\noutput \"image\" { value = var.allow_builds }\n",
	})
	d, _ := find[*object.Deployment](t, mustLoad(t, dir, Options{}), "deployment.image")
	if got := object.TemplateOf(d).Containers[0].Image; got != "web:1ab" {
		t.Errorf("got %s", got)
	}
}
