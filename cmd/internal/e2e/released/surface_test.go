package released

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/berthdev/berth/cluster/clustertest"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/config"
	"github.com/berthdev/berth/cmd/internal/cli/root"
	"github.com/berthdev/berth/hcl"
)

// TestReleasedSurface fails when something is gone or has changed that users of a release could
// rely on: commands and flags, exit codes, functions of the language, and routes. Additions are
// allowed. cmd/internal/tools/goapi checks the Go API. In a checkout of a release, SURFACE=FILE makes the
// test write its list instead.
func TestReleasedSurface(t *testing.T) {
	var now []string
	now = append(now, commandSurface(t)...)
	now = append(now, routeSurface(t)...)
	for name := range hcl.Functions() {
		now = append(now, "function "+name)
	}
	for code, what := range map[int]string{cli.ExitOK: "ok", cli.ExitError: "error", cli.ExitChanges: "changes", cli.ExitStale: "stale", cli.ExitFailed: "failed",
		cli.ExitPolicy: "policy", cli.ExitUnplaceable: "unplaceable", cli.ExitUsage: "usage"} {
		now = append(now, fmt.Sprintf("exit code %d %s", code, what))
	}
	for i := range now {
		now[i] = strings.TrimSpace(now[i])
	}
	slices.Sort(now)
	now = slices.Compact(now)
	if file := os.Getenv("SURFACE"); file != "" {
		if err := os.WriteFile(file, []byte(strings.Join(now, "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	b, err := os.ReadFile("testdata/surface.txt")
	if err != nil {
		t.Fatal(err)
	}
	was := strings.Split(strings.TrimSpace(string(b)), "\n")
	if len(was) < 1000 {
		t.Errorf("the list of the release has only %d lines", len(was))
	}
	has := func(line string) bool { _, found := slices.BinarySearch(now, line); return found }
	for _, line := range was {
		if !slices.ContainsFunc(wider(line), has) {
			t.Errorf("gone or changed: %s", line)
		}
	}
}

// wider returns a line as it is, and as it may have become: what was required can be
// optional, one argument several, and the flag of a command a global one.
func wider(line string) []string {
	out := []string{line}
	if command, argument, ok := strings.Cut(line, " <"); ok {
		out = append(out, line+" ...", command+" [<"+argument+"]", command+" [<"+argument+" ...]")
	} else if one, ok := strings.CutSuffix(line, ">]"); ok {
		out = append(out, one+"> ...]")
	} else if _, flag, ok := strings.Cut(line, " --"); ok {
		out = append(out, "berth --"+flag)
	}
	return out
}

// commandSurface lists commands, their arguments and flags.
func commandSurface(t *testing.T) (out []string) {
	parser, err := kong.New(&root.CLI{}, kong.Name("berth"), kong.NamedMapper("variable", config.VariableMapper()))
	if err != nil {
		t.Fatal(err)
	}
	var walk func(n *kong.Node)
	walk = func(n *kong.Node) {
		path := n.FullPath()
		out = append(out, path)
		if n.DefaultCmd != nil {
			out = append(out, path+" is "+n.DefaultCmd.Name)
		}
		for _, a := range n.Aliases {
			out = append(out, path+" alias "+a)
		}
		for i, a := range n.Positional {
			out = append(out, fmt.Sprintf("%s argument %d %s", path, i, a.Summary()))
		}
		for _, f := range n.Flags {
			value := "=VALUE"
			if f.IsBool() {
				value = ""
			}
			out = append(out, path+" --"+f.Name+value)
			if f.Short != 0 {
				out = append(out, path+" --"+f.Name+" -"+string(f.Short))
			}
			if f.Tag.Negatable != "" {
				out = append(out, path+" --no-"+f.Name)
			}
			for _, e := range f.Envs {
				out = append(out, path+" --"+f.Name+" $"+e)
			}
			for _, e := range f.EnumSlice() {
				if e != "" {
					out = append(out, path+" --"+f.Name+"="+e)
				}
			}
			if f.HasDefault {
				out = append(out, fmt.Sprintf("%s --%s default %q", path, f.Name, f.Default))
			}
		}
		for _, c := range n.Children {
			walk(c)
		}
	}
	walk(parser.Model.Node)
	return out
}

// routeSurface lists the routes with their parameters, bodies and answers.
func routeSurface(t *testing.T) (out []string) {
	c := clustertest.Start(t, clustertest.Options{Masters: 1})
	transport := &http.Transport{TLSClientConfig: c.Identity("tester", object.RoleAdmin).ClientTLS(string(object.RoleMaster), "")}
	defer transport.CloseIdleConnections()
	answer, err := (&http.Client{Transport: transport}).Get("https://" + c.Addresses()[0] + "/openapi.json")
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	type content map[string]struct{ Schema map[string]any }
	var doc struct {
		Paths map[string]map[string]struct {
			Parameters  []struct{ In, Name string }
			RequestBody struct{ Content content }
			Responses   map[string]struct{ Content content }
		}
	}
	if err := json.NewDecoder(answer.Body).Decode(&doc); err != nil {
		t.Fatal(err)
	}
	body := func(c content) string {
		var out []string
		for media, x := range c {
			name, _ := x.Schema["$ref"].(string)
			out = append(out, strings.TrimSuffix(media+" "+filepath.Base("/"+name), " /"))
		}
		slices.Sort(out)
		return strings.Join(out, ", ")
	}
	for path, methods := range doc.Paths {
		for method, x := range methods {
			route := strings.ToUpper(method) + " " + path
			out = append(out, fmt.Sprintf("%s takes (%s) answers (%s)", route, body(x.RequestBody.Content), body(x.Responses["200"].Content)))
			for _, p := range x.Parameters {
				if p.In != "path" {
					out = append(out, fmt.Sprintf("%s %s %s", route, p.In, p.Name))
				}
			}
		}
	}
	return out
}
