package hcl

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/berthdev/berth/cluster/object"
)

const (
	machinesSettings = "machines { version = \"0.2.0\" }\n"
	exampleHostKey   = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAB"
)

func TestLoadMachines(t *testing.T) {
	dir := write(t, map[string]string{
		"My Servers/a.pub": exampleHostKey + " root@a\r\n",
		"My Servers/main.hcl": `
berth { cluster = "0123abcd" }
variable "servers" { default = { a = "10.0.0.1" } }
locals { user = "ops" }
machines {
  version      = "v0.2.0"
  programs     = "../dist"
  node_bits    = 25
  network_mode = "wireguard"
}
machine "server" {
  for_each     = var.servers
  name         = each.key
  ssh          = "${local.user}@${each.key}"
  advertise    = each.value
  host_key     = file("${each.key}.pub")
  roles        = ["master", "node", "ingress"]
  node_flags   = ["--cpu=2"]
  master_flags = []
}`,
		"My Servers/old.hcl.json": `{"machine": {"old": {"count": 1, "ssh": "ssh://a:222${count.index}", "roles": []}}}`,
	})
	dir, _ = filepath.EvalSymlinks(dir)
	got, diags := LoadMachines(filepath.Join(dir, "My Servers"), Options{})
	want := &Machines{
		Cluster: "0123abcd", Version: "0.2.0", Programs: filepath.Join(dir, "dist"),
		FoundingFlags: []string{"--network-mode=wireguard", "--node-bits=25"},
		Machines: []Machine{
			{Address: `machine.server["a"]`, Name: "a", SSH: "ops@a", Advertise: "10.0.0.1", HostKey: exampleHostKey,
				Master: true, Node: true, Ingress: true, NodeFlags: []string{"--cpu=2"}, MasterFlags: []string{}},
			{Address: "machine.old[0]", Name: "old-0", SSH: "ssh://a:2220"},
		},
	}
	if diff := cmp.Diff(want, got, cmpopts.IgnoreTypes(&object.Range{}, object.Source{})); diff != "" || len(diags) > 0 {
		t.Error(diff, diags)
	}
}

func TestMistakesInMachines(t *testing.T) {
	machine := func(lines ...string) string {
		return machinesSettings + "machine \"a\" {\n" + strings.Join(lines, "\n") + "\n}\n"
	}
	const ssh, roles = `ssh = "ops@a"`, `roles = ["node"]`
	for _, c := range []struct {
		text    string
		line    int
		summary string
	}{
		{machine(ssh), 2, "Missing roles"},
		{machine(ssh, `roles = null`), 4, "Missing roles"},
		{machine(ssh, `roles = [null]`), 4, "Invalid roles"},
		{machine(ssh, `roles = ""`), 4, "Invalid roles"},
		{machine(ssh, `roles = ["worker"]`), 4, "Invalid roles"},
		{machine(ssh, `roles = ["master", "ingress"]`), 4, "Invalid roles"},
		{machine(ssh, `roles = var.unset`) + `variable "unset" {}`, 4, "Value not known"},
		{machine(ssh, `role = ["node"]`), 4, "Unknown attribute"},
		{"machines {\nversion = \"1.0.0\"\napi_from = [\"ci.example\"]\n}", 3, "Invalid api_from"},
		{machine(roles), 2, "Missing ssh"},
		{machine(roles, `ssh = "-v"`), 4, "Invalid ssh"},
		{machine(roles, `ssh = "ops@a -p 2222"`), 4, "Invalid ssh"},
		{machine(roles, `ssh = sensitive("a")`), 4, "Sensitive ssh"},
		{machine(roles, `ssh = "user${count.index}@a"`, `count = 3`), 4, "Duplicate machine"},
		{machine(roles, `ssh = "a${count.index}"`, `name = "a"`, `count = 2`), 5, "Duplicate machine"},
		{machine(roles, `ssh = "a${count.index}"`, `count = 10001`), 5, "Too many machines"},
		{machine(ssh, roles, `name = "Web_1"`), 5, "Invalid name"},
		{machine(ssh, roles, `name = "all"`), 5, "Reserved name"},
		{machine(ssh, roles, `advertise = "10.0.0.1/24"`), 5, "Invalid advertise"},
		{machine(ssh, roles, `host_key = ""`), 5, "Invalid host_key"},
		{machine(ssh, roles, `host_key = "SHA256:abc"`), 5, "Invalid host_key"},
		{machine(ssh, roles, `node_flags = ["--cpu 2"]`), 5, "Invalid node_flags"},
		{machine(ssh, roles, `node_flags = ["--cpu=2\n"]`), 5, "Invalid node_flags"},
		{machine(ssh, roles, `node_flags = ["--runtime=a b;c"]`), 5, "Invalid node_flags"},
		{machine(ssh, roles) + `machine "a" {}`, 6, "Duplicate name"},
		{strings.TrimPrefix(machine(ssh, roles), machinesSettings), 1, "Missing machines block"},
		{machinesSettings + `config_map "a" {}`, 2, "Machines and a stack"},
		{machinesSettings + `berth { enabled = false }`, 2, "Setting of a stack"},
		{`machines {}`, 1, "Missing version"},
		{`machines { version = ">= 0.2" }`, 1, "Invalid version"},
		{"machines {\nversion = \"0.2.0\"\npods = \"10.1\"\n}", 3, "Invalid"},
		{"machines {\nversion = \"0.2.0\"\nnetwork_mode = \"vpn\"\n}", 3, ""},
	} {
		got, diags := LoadMachines(write(t, map[string]string{"main.hcl": c.text}), Options{Unset: true})
		if got != nil || len(diags) != 1 || diags[0].Range.Start.Line != c.line || !strings.HasPrefix(diags[0].Summary, c.summary) {
			t.Errorf("%s\nwant %q in line %d, got %v", c.text, c.summary, c.line, diags)
		}
	}
}

func TestBind(t *testing.T) {
	const id = "0123abcd"
	for _, c := range []struct{ file, before, after string }{
		{"a.hcl", machinesSettings, machinesSettings + "\nberth {\n  cluster = \"ID\"\n}\n"},
		{"a.hcl", "berth {}\n", "berth {\n  cluster = \"ID\"\n}\n"},
		{"a.hcl", "berth { stack = \"a\" } # }\n", "berth {\n  stack   = \"a\"\n  cluster = \"ID\"\n} # }\n"},
		{"a.hcl", "\ufeffberth {\r\n\tstack=\"a\" # é\r\n}", "\ufeffberth {\r\n\tstack=\"a\" # é\r\n  cluster = \"ID\"\r\n}"},
		{"a.hcl", `berth { cluster = null }`, `berth { cluster = "ID" }`},
		{"a.hcl", `berth { cluster = "ffffffff" }`, ""},
		{"a.hcl", `berth { cluster = var.cluster }`, ""},
		{"a.hcl", `berth {`, ""},
		{"a.hcl.json", `{"berth": {"stack": "a"}}`, `{"berth": {"stack": "a", "cluster": "ID"}}`},
		{"a.hcl.json", `{"berth": [{}]}`, `{"berth": [{"cluster": "ID"}]}`},
		{"a.hcl.json", `{"machines": {}}`, `{"machines": {}}`}, // main.hcl receives the block
	} {
		dir := write(t, map[string]string{c.file: c.before})
		_, err := Bind(dir, id)
		got, _ := os.ReadFile(filepath.Join(dir, c.file))
		if refused := c.after == ""; refused {
			if err == nil || string(got) != c.before {
				t.Errorf("%q was not refused: %q", c.before, got)
			}
			continue
		}
		if identity, _ := IdentityOf(dir); identity.Cluster != id || string(got) != strings.ReplaceAll(c.after, "ID", id) {
			t.Errorf("%q became %q: %v", c.before, got, err)
		}
		if file, err := Bind(dir, id); file != "" || err != nil {
			t.Errorf("%q: the second call returned %q, %v", c.before, file, err)
		}
	}
}
