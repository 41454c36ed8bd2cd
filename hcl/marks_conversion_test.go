package hcl

import (
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

// converting returns a configuration that passes a value to an input of a type, and makes an env of it.
func converting(t *testing.T, typ, value, env string) string {
	return write(t, map[string]string{
		"main.hcl": `secret "db" { data = { password = "example" } }
module "app" {
  source = "./app"
  v      = ` + value + "\n}",
		"app/main.hcl": `variable "v" { type = ` + typ + ` }
pod "app" {
  container "a" {
    image = "box:1"
    env   = ` + env + "\n  }\n}",
	})
}

// A mark stays on its own element: it is neither lost nor given to a neighbour.
func TestConversionsKeepMarksInPlace(t *testing.T) {
	const pair = "{ A = var.v[0], B = var.v[1] }"
	for _, c := range []struct {
		typ, value, env string
		whole           bool // sensitivity extends to the neighbours
	}{
		{"map(string)", `{ A = X, B = "b" }`, "var.v", false},
		{"map(any)", `{ A = X, B = "b", C = 1 }`, "var.v", false},
		{"object({ A = string, B = string })", `tomap({ A = X, B = "b" })`, "var.v", false},
		{`object({ A = string, B = optional(string, "b") })`, `{ A = X, dropped = X }`, "var.v", false},
		{`map(object({ A = string, B = optional(string, "b") }))`, `{ k = { A = X }, l = { A = "a" } }`, "var.v.k", false},
		{"list(map(string))", `[{ A = X, B = "b" }, {}]`, "var.v[0]", false},
		{"map(string)", `true ? { A = X, B = "b" } : {}`, `merge(var.v, { C = lookup(var.v, "B") })`, false},
		{"list(string)", `[X, "b"]`, pair, false},
		{"any", `tomap({ A = X, B = "b" })`, "var.v", false},
		{"any", `tolist([X, "b"])`, pair, false},
		{"any", `concat(tolist([X]), ["b"])`, pair, false},
		{"any", `flatten([[X], ["b"]])`, pair, false},
		{"any", `values({ A = X, B = "b" })`, pair, false},
		{"any", `reverse(["b", X])`, pair, false},
		{"any", `zipmap(["A", "B"], [X, "b"])`, "var.v", false},
		{"any", `chunklist([X, "b"], 2)[0]`, pair, false},
		{"any", `compact([X, "", "b"])`, pair, true},
		{"any", `distinct([X, "b", "b"])`, pair, true},
		{"any", `slice([X, "b", "c"], 0, 2)`, pair, false},
		{"any", `coalesce(null, { A = X, B = "b" })`, "var.v", true},
		{"any", `coalescelist([], [X, "b"])`, pair, true},
		{"list(string)", `toset([X, "b"])`, pair, true},
		{"set(string)", `[X, "b"]`, "{ A = tolist(var.v)[0], B = tolist(var.v)[1] }", true},
	} {
		t.Run(c.typ+" "+c.value, func(t *testing.T) {
			cfg := mustLoad(t, converting(t, c.typ, strings.ReplaceAll(c.value, "X", "secret.db.data.password"), c.env), Options{})
			pod, _ := find[*object.Pod](t, cfg, "module.app.pod.app")
			if env := pod.Spec.Pod.Containers[0].Env; env["A"] != "${secret.db.data.password}" || env["B"] != "b" {
				t.Errorf("env is %v", env)
			}
			for key, refused := range map[string]bool{"A": true, "B": c.whole} {
				_, diags := Load(converting(t, c.typ, strings.ReplaceAll(c.value, "X", `sensitive("a")`), "{ K = ("+c.env+")."+key+" }"), Options{})
				if refused && (len(diags) != 1 || diags[0].Summary != "Sensitive value would be exposed") || !refused && len(diags) > 0 {
					t.Errorf("%s beside a sensitive A: %v", key, diags)
				}
			}
		})
	}
}

func TestConversionsDoNotHideComputations(t *testing.T) {
	for _, value := range []string{
		`[secret.db.data.password, secret.db.data.password == "a" ? "b" : "c"]`,
		`compact([secret.db.data.password, format("%.3s", secret.db.data.password)])`,
		`compact([for s in toset([secret.db.data.password]) : upper(s)])`,
	} {
		_, diags := Load(converting(t, "list(string)", value, "{ A = reverse(var.v)[0] }"), Options{})
		if len(diags) != 1 || !strings.Contains(diags[0].Detail, `"password=${secret.db.data.password}", but nothing can be computed`) {
			t.Errorf("%s: %v", value, diags)
		}
	}
}
