package hcl

import (
	"encoding/json"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
)

const webapp = `
variable "image" { description = "What runs; it listens on port 80." }
variable "host" { type = string }
variable "replicas" { default = 2 }

deployment "web" {
  replicas = var.replicas
  pod {
    labels = { app = "web" }
    container "web" { image = var.image }
    avoid { labels = { app = "web" } }
  }
}
service "web" {
  selector = deployment.web.pod.labels
  port "http" { port = 80 }
}
ingress "web" {
  host = var.host
  path "/" { service = service.web.name }
}
output "url" { value = "https://${var.host}" }
`

const postgres = `
variable "name" {}
variable "password" { sensitive = true }
variable "replicas" {
  type    = number
  default = 2
}
variable "primary" { default = 0 }
variable "ready" {}

secret "admin" { data = { password = var.password } }
stateful_set "members" {
  replicas = var.replicas
  pod {
    labels = { app = "postgres" }
    container "postgres" {
      image = "postgres:17"
      env   = { POSTGRES_PASSWORD = secret.admin.data.password, NAME = "${var.name}-${self.index}" }
      port "sql" { port = 5432 }
    }
  }
}
service "primary" {
  name     = var.name
  selector = { app = "postgres", "berth/index" = tostring(var.primary) }
  port "sql" { port = 5432 }
}
output "host" { value = service.primary.host }
output "password" { value = secret.admin.data.password }
output "primary" { value = var.primary }
`

// typesOf loads a configuration without mistakes and returns its objects by address.
func loaded(t *testing.T, files map[string]string, o Options) map[string]object.Object {
	t.Helper()
	cfg, diags := Load(write(t, files), o)
	if diags.HasErrors() {
		t.Fatal(diags)
	}
	out := map[string]object.Object{}
	for _, x := range cfg.Objects {
		out[x.Address] = x.Object
	}
	return out
}

// TestInstances declares instances in all ways in which objects can be declared.
func TestInstances(t *testing.T) {
	got := loaded(t, map[string]string{"webapp/main.hcl": webapp, "postgres/main.hcl": postgres, "main.hcl": `
variable "password" {
  sensitive = true
  default   = "hunter2"
}
resource_type "webapp" { source = "./webapp" }
resource_type "postgres" {
  source     = "./postgres"
  controller = "deployment/databases/operator"
  controls   = ["primary", "ready"]
}
namespace "pay" {}
resource "postgres" "db" {
  password = var.password
  replicas = "3"
  lifecycle { prevent_destroy = true }
}
resource "webapp" "shop" {
  for_each   = toset(["eu", "us"])
  namespace  = namespace.pay.name
  depends_on = [resource.postgres.db]
  image      = "shop:1"
  host       = "${each.key}.example"
}
resource "webapp" "many" {
  count = 2
  image = "many:${count.index}"
  host  = resource.postgres.db.host
}
resource "webapp" "none" {
  enabled = false
  image   = "none"
  host    = "none"
}
config_map "urls" { data = { for k, v in resource.webapp.shop : k => v.url } }
deployment "client" {
  pod {
    container "client" {
      image = "client:1"
      env   = { PASSWORD = resource.postgres.db.password, WEB = resource.webapp.many[1].name }
    }
  }
}
`}, Options{})
	for address, want := range map[string]string{
		"resource.postgres.db":       `{"vars":{"replicas":3},"secrets":{"password":{}}}`,
		`resource.webapp.shop["eu"]`: `{"vars":{"host":"eu.example","image":"shop:1"}}`,
		"resource.webapp.many[1]":    `{"vars":{"host":"db.default.svc.cluster.local","image":"many:1"}}`,
	} {
		in, ok := got[address].(*object.Instance)
		if !ok {
			t.Fatalf("no %s in %v", address, keys(got))
		}
		if text := asJSON(t, in.Spec); text != want {
			t.Errorf("%s is %s, want %s", address, text, want)
		}
	}
	if len(got) != 10 {
		t.Errorf("there are %v", keys(got))
	}
	db, shop := got["resource.postgres.db"].(*object.Instance), got[`resource.webapp.shop["eu"]`]
	if text, _ := db.Spec.Secrets["password"].Reveal(); text != `"hunter2"` || !db.PreventDestroy {
		t.Errorf("the password is %s, and prevent_destroy %t", text, db.PreventDestroy)
	}
	if shop.Ref().String() != "resource.webapp/pay/shop-eu" || !slices.Contains(shop.Head().After, db.Ref()) || !slices.Contains(shop.Head().After, got["resource_type.webapp"].Ref()) {
		t.Errorf("%s comes after %v", shop.Ref(), shop.Head().After)
	}
	if urls := got["config_map.urls"].(*object.ConfigMap).Spec.Data; urls["us"] != "https://us.example" {
		t.Errorf("the addresses are %v", urls)
	}
	if env := object.TemplateOf(got["deployment.client"]).Containers[0].Env; env["PASSWORD"] != "${secret.db-admin.data.password}" || env["WEB"] != "many-1" {
		t.Errorf("the environment is %v", env)
	}
}

func asJSON(t *testing.T, v any) string {
	t.Helper()
	b, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// TestExpansion checks what a type makes for an instance.
func TestExpansion(t *testing.T) {
	got := loaded(t, map[string]string{"postgres/main.hcl": postgres, "main.hcl": `
resource_type "postgres" {
  source     = "./postgres"
  controller = "deployment/databases/operator"
  controls   = ["primary", "ready"]
}
resource "postgres" "db" { password = "hunter2" }
`}, Options{})
	typ, in := got["resource_type.postgres"].(*object.ResourceType), got["resource.postgres.db"].(*object.Instance)
	in.Spec.Controlled = map[string]object.Value{"primary": "1", "ready": "true"}
	var types Types
	x, diags := types.Expand(typ, in)
	if len(diags) > 0 {
		t.Fatal(diags)
	}
	made := map[string]plan.Object{}
	for _, o := range x.Objects {
		m := o.Object.Head()
		if m.Instance != in.Ref() || m.Stack != in.Stack || !slices.Contains(m.After, in.Ref()) || !slices.Contains(m.After, typ.Ref()) {
			t.Errorf("%s has %+v", o.Address, m)
		}
		if m.DeclaredAt() != o.Address {
			t.Errorf("%s is declared at %s", o.Address, m.DeclaredAt())
		}
		made[o.Address+" "+o.Object.Ref().String()] = o
	}
	const at = "resource.postgres.db."
	want := []string{at + "secret.admin secret/default/db-admin", at + "service.members service/default/db-members", at + "service.primary service/default/db", at + "stateful_set.members stateful_set/default/db-members"}
	if !slices.Equal(keys(made), want) {
		t.Fatalf("made %v", keys(made))
	}
	set := made[want[3]].Object.(*object.StatefulSet)
	if text, _ := made[want[0]].Object.(*object.Secret).Spec.Data["password"].Reveal(); text != "hunter2" {
		t.Errorf("the password is %q", text)
	}
	if !slices.Contains(set.After, made[want[0]].Object.Ref()) || set.Spec.Pod.Containers[0].Env["NAME"] != "db-${self.index}" {
		t.Errorf("the set is %+v", set)
	}
	selector := made[want[2]].Object.(*object.Service).Spec.Selector
	if selector["berth/index"] != "1" || selector[object.InstanceLabel] != "postgres.db" || !object.HasLabels(set.Spec.Pod.Labels, map[string]string{"app": "postgres", object.InstanceLabel: "postgres.db"}) {
		t.Errorf("the service selects %v of pods with %v", selector, set.Spec.Pod.Labels)
	}
	if text := asJSON(t, x.Outputs); text != `{"host":"db.default.svc.cluster.local","primary":1}` {
		t.Errorf("the outputs are %s", text)
	}
}

// TestFilesOfType checks that a type reads its own files on any machine.
func TestFilesOfType(t *testing.T) {
	got := loaded(t, map[string]string{
		"site/main.hcl": `
variable "who" {}
module "page" {
  source = "./page"
  who    = var.who
}
output "files" { value = fileset("page", "**/*.{tmpl,png}") }
output "hash" { value = filesha256("page/logo.png") }
output "more" { value = fileexists("${path.module}/nothing") }
`,
		"site/page/main.hcl": `
variable "who" {}
config_map "page" {
  data        = { "index.html" = templatefile("${path.module}/index.tmpl", { who = var.who }), raw = file("${path.module}/index.tmpl") }
  binary_data = { logo = filebase64("${path.module}/logo.png") }
}
`,
		"site/page/index.tmpl": "base64:${who}!", "site/page/logo.png": "\x89PNG\xff", "site/.hidden": "x", "site/a.berthtest.hcl": "", "site/berth.hclvars": "",
		"main.hcl": `
resource_type "site" { source = "./site" }
resource "site" "a" { who = "you" }
`}, Options{})
	typ := got["resource_type.site"].(*object.ResourceType)
	if names := keys(typ.Spec.Files); !slices.Equal(names, []string{"main.hcl", "page/index.tmpl", "page/logo.png", "page/main.hcl"}) {
		t.Errorf("the type has the files %v", names)
	}
	encoded, err := json.Marshal(typ)
	back := &object.ResourceType{}
	if err != nil || json.Unmarshal(encoded, back) != nil {
		t.Fatal(err)
	}
	var types Types
	x, diags := types.Expand(back, got["resource.site.a"].(*object.Instance))
	if len(diags) > 0 {
		t.Fatal(diags)
	}
	page := x.Objects[0].Object.(*object.ConfigMap)
	if page.Name != "a-page" || page.Spec.Data["index.html"] != "base64:you!" || page.Spec.Data["raw"] != "base64:${who}!" || page.Spec.BinaryData["logo"] != "iVBOR/8=" || page.Address != "resource.site.a.module.page.config_map.page" {
		t.Errorf("made %s", asJSON(t, page))
	}
	if text := asJSON(t, x.Outputs); text != `{"files":["index.tmpl","logo.png"],"hash":"88d68653bc6eba8184e26ce031ad2c828ea72973d7fd3863823a2704e6b41940","more":false}` {
		t.Errorf("the outputs are %s", text)
	}
}

// TestResourceMistakes checks the answers to mistakes in types and instances.
func TestResourceMistakes(t *testing.T) {
	long := strings.Repeat("a", 60)
	for _, test := range []struct{ name, typ, src, want string }{
		{"unknown type", "", `resource "web_app" "shop" {}`, `main.hcl:3:10 No such type; There is no type "web_app". Did you mean "webapp"?`},
		{"variables", "", `resource "webapp" "shop" {
  imgae    = "shop:1"
  host     = ["a"]
  replicas = 2
  colour   = "red"
}`, `main.hcl:4:3 Unknown attribute; A webapp has no variable "imgae". Did you mean "image"?
main.hcl:5:14 Invalid value; "host" of webapp does not fit: string required
main.hcl:7:3 Unknown attribute; There are: host, image, replicas.`},
		{"missing", "", `resource "webapp" "shop" { host = "a" }`, `main.hcl:3:1 Missing attribute; A webapp needs "image": What runs; it listens on port 80.`},
		{"name", "", `resource "webapp" "shop" {
  name  = "other"
  image = "a"
  host  = "a"
}
resource "webapp" {}
resource "webapp" "` + long + `" {
  image = "a"
  host  = "a"
}`, `main.hcl:4:3 Name is set by the block label; resource "webapp" "NAME"
main.hcl:8:1 Wrong number of names
main.hcl:9:1 Name too long; 67 characters`},
		{"marks", "", `variable "v" {
  sensitive = true
  default   = "hunter2"
}
secret "s" { data = { k = "v" } }
resource "webapp" "shop" {
  image = var.v
  host  = secret.s.data.k
}`, `main.hcl:9:11 Sensitive value would be exposed; "image" of webapp
main.hcl:10:11 Value of the node; ${secret.s.data.k}`},
		{"references", "", `resource "webapp" "shop" {
  count = 1
  image = "a"
  host  = "a"
}
output "a" { value = resource.webapp.shop.url }
output "b" { value = resource.webapp.shop[0].uri }
output "c" { value = resource.webapp.shpo[0].url }
output "d" { value = resource.webap.shop[0].url }
output "e" { value = resource.webapp }`, `main.hcl:8:43 Which one?; resource.webapp.shop[0].url
main.hcl:9:46 No such output; Did you mean "url"?
main.hcl:10:38 No such object; Did you mean "shop"?
main.hcl:11:31 No such object; Did you mean "webapp"?
main.hcl:12:22 Incomplete reference; resource.webapp.NAME`},
		{"blocks", "", `resource "webapp" "shop" {
  image = "a"
  host {}
  port {}
  lifecycle {
    ignore_changes = [image]
    precondition {}
  }
}`, `main.hcl:5:3 An attribute is needed; write host = …
main.hcl:6:3 Unknown block; "port"
main.hcl:8:5 Unknown attribute; belong to the controls
main.hcl:9:5 Unknown block`},
		{"it leaves its stack", "", `removed {
  from = resource.webapp.shop
  lifecycle { destroy = false }
}`, `main.hcl:4:10 Cannot leave its stack; resource.webapp.shop`},
		{"what a type makes is wrong", "", `resource "webapp" "shop" {
  image = "Not An Image"
  host  = "a"
}`, `webapp/main.hcl:10:31 Invalid image`},
		{"type does not compile", "deployment \"web\" {\n", "", `webapp/main.hcl:1:18 Unclosed configuration block`},
		{"mistakes in a type", `variable "a" { type = sting }
variable "count" {}
data "secret" "x" {}
namespace "x" {}
resource "webapp" "x" {}
moved {}
config_map "x" {
  namespace = "x"
  data      = { a = var.b, now = timestamp(), home = pathexpand("~") }
}
service "a" {
  selector = { a = "b" }
  port "a" { port = 1 }
}
output "a" { value = service.a.address }`, "", `webapp/main.hcl:1:23 Unknown type; "string"
webapp/main.hcl:2:10 Reserved name; "count"
webapp/main.hcl:3:1 Not in a resource type; pass the value by a variable
webapp/main.hcl:4:1 Not in a resource type; a namespace is in none
webapp/main.hcl:5:1 Not in a resource type; cannot be made of resource types
webapp/main.hcl:6:1 Not in a resource type; Keep the names
webapp/main.hcl:8:3 Not in a resource type; namespace of the instance
webapp/main.hcl:9:25 No such variable; "b"
webapp/main.hcl:15:22 Not in a resource type; service.a.host`},
		{"functions of the machine", `config_map "x" { data = { now = timestamp(), home = pathexpand("~"), other = file("../main.hcl") } }`, "",
			`webapp/main.hcl:1:33 Error in function call; timestamp cannot be called in a resource type
webapp/main.hcl:1:53 Error in function call; depends on the machine
webapp/main.hcl:1:78 Error in function call; the resource type has no file ../main.hcl`},
		{"two objects of one name", `config_map "a" { name = "x" }
config_map "b" { name = "x" }`, "", `webapp/main.hcl:2:25 Duplicate name`},
		{"made of itself", `module "a" { source = "./" }`, "", `webapp/main.hcl:1:1 Cycle of modules`},
		{"outside", `module "a" { source = "../other" }
module "b" { source = "git::https://git.example/a.git" }`, "", `webapp/main.hcl:1:23 Source outside the type
webapp/main.hcl:2:23 Source outside the type; Copy the module`},
		{"the node", `variable "path" {}
pod "x" {
  container "x" {
    image      = "a"
    privileged = true
  }
}`, `resource "webapp" "a" { path = "/" }`, `webapp/main.hcl:5:18 Access to the node; host = true`},
		{"secrets of others", `variable "a" {}
variable "b" {}
pod "x" {
  container "x" {
    image = "a"
    env   = { A = "${var.a}${var.b}" }
  }
}`, `resource "webapp" "a" {
  a = "$${secret.other"
  b = ".data.key}"
}`, `webapp/main.hcl:6:13 Secret outside the type; "other"`},
	} {
		t.Run(test.name, func(t *testing.T) {
			if test.typ == "" {
				test.typ = webapp
			}
			_, diags := Load(write(t, map[string]string{"webapp/main.hcl": test.typ, "main.hcl": "resource_type \"webapp\" { source = \"./webapp\" }\n\n" + test.src + "\n"}), Options{})
			matches(t, diags, test.want)
		})
	}
}

// TestControls checks what a controller can write, and that no other client does.
func TestControls(t *testing.T) {
	for _, test := range []struct{ name, src, want string }{
		{"set by a configuration", `resource "db" "a" { primary = 1 }`, `main.hcl:6:21 Variable of the controller; primary is written by the controller of db, deployment/databases/operator, and cannot be set here.`},
	} {
		t.Run(test.name, func(t *testing.T) {
			_, diags := Load(write(t, map[string]string{"db/main.hcl": `variable "primary" {}`, "main.hcl": `resource_type "db" {
  source     = "./db"
  controls   = ["primary"]
  controller = "deployment/databases/operator"
}
` + test.src + "\n"}), Options{})
			matches(t, diags, test.want)
		})
	}
	_, diags := Load(write(t, map[string]string{"db/main.hcl": "variable \"name\" {}\nvariable \"a\" { nullable = false }", "main.hcl": `resource_type "db" {
  source   = "./db"
  controls = ["name", "a", "b"]
}`}), Options{})
	matches(t, diags, `main.hcl:3:14 Invalid controls; the instance's own name
main.hcl:3:14 Invalid controls; null until the controller has written it
main.hcl:3:14 Invalid controls; The module has no variable "b"`)
}

// matches compares diagnostics with lines of "FILE:LINE:COLUMN SUMMARY; FRAGMENT".
func matches(t *testing.T, diags object.Diagnostics, want string) {
	t.Helper()
	lines := strings.Split(want, "\n")
	for i := range max(len(lines), len(diags)) {
		got := ""
		if i < len(diags) {
			got = show(diags[i])
			if _, rel, ok := strings.Cut(diags[i].Range.File, "/shop/"); ok {
				got = strings.TrimSuffix(rel, filepath.Base(rel)) + got
			}
		}
		ok := i < len(lines) && got != ""
		if ok {
			at, rest, _ := strings.Cut(lines[i], " ")
			ok = strings.HasPrefix(got, at+":")
			for fragment := range strings.SplitSeq(rest, "; ") {
				ok = ok && strings.Contains(got, fragment)
			}
		}
		if !ok {
			t.Errorf("got  %s\nwant %s", got, strings.Join(lines[min(i, len(lines)):min(i+1, len(lines))], ""))
		}
	}
}
