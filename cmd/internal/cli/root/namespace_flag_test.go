package root

import (
	"strings"
	"testing"
)

func TestNamespaceBeforeTheCommand(t *testing.T) {
	app := testParser(t).Model
	cases := map[string]string{
		"--namespace shop delete web-0": "delete --namespace shop web-0",
		"-namespace=shop get pods":      "get --namespace=shop pods",
		"-nshop -no-color get pods":     "--no-color get -nshop pods",
		"-n get -C logs delete web-0":   "-C logs delete -n get web-0",
		"rollout -n shop restart web":   "rollout restart -n shop web",
		"-n shop plan -out x":           "plan --out x -n shop",
		"-n shop exec web-0 head -n 1":  "exec -n shop web-0 -- head -n 1",
		"-n a -n b secret encrypt -n c": "secret encrypt -n a -n b -n c",
		"-n shop paln":                  "paln -n shop",
		"-n":                            "-n",
		"- get":                         "- get",
	}
	for _, command := range app.Leaves(true) {
		if flagOf(command, "--namespace") != nil {
			cases["-n shop "+commandPath(command)] = commandPath(command) + " -n shop"
		}
	}
	for given, want := range cases {
		got, err := normalize(app, strings.Fields(given), func(string) string { return "" })
		if err != nil || strings.Join(got, " ") != want {
			t.Errorf("%s became %q, %v; want %s", given, got, err, want)
		}
	}
}

func TestLeadingNamespaceOverridesDefaultArguments(t *testing.T) {
	env := map[string]string{"BERTH_CLI_ARGS_get": "-n other"}
	got, err := normalize(testParser(t).Model, strings.Fields("-n shop get pods"), func(name string) string { return env[name] })
	if want := "get -n other -n shop pods"; err != nil || strings.Join(got, " ") != want {
		t.Errorf("got %q, %v; want %s", got, err, want)
	}
}
