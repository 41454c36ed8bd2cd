package root

import (
	"io"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/berthdev/berth/cmd/internal/cli"
)

func TestParserHasOnlyTheCommandsThatItNeeds(t *testing.T) {
	s := &cli.Session{Stdout: io.Discard, Stderr: io.Discard, Env: func(name string) string {
		return map[string]string{"BERTH_CLI_ARGS_top": "-out=x"}[name]
	}}
	whole, err := allCommands(s)
	if err != nil {
		t.Fatal(err)
	}
	all := len(whole.Children)
	want := map[string]int{
		"-C plan apply -auto-approve":  2,
		"exec web-0 ls -la":            1,
		"":                             all,
		"-C plan --help":               all,
		"help apply":                   all,
		"aply get":                     all,
		"get pods -out=x":              all,
		"apply " + completeCommand:     all,
		"rollout undo web --to=3 -n x": 1,
	}
	for _, c := range whole.Children {
		want[c.Name] = 1
	}
	want["top"] = all // because of its default arguments
	for line, commands := range want {
		parser, err := parserFor(strings.Fields(line), &CLI{}, s)
		if err != nil {
			t.Fatal(err)
		}
		if got := len(parser.Model.Children); got != commands {
			t.Errorf("the parser for %q has %d commands, want %d", line, got, commands)
		}
	}
}

func TestHelpOfACommandNeedsNoOtherCommands(t *testing.T) {
	var out strings.Builder
	s := &cli.Session{Flags: &cli.Globals{}, Stdout: &out, Stderr: &out, Env: func(string) string { return "" }}
	helpOf := func(parser *kong.Kong, command string) string {
		out.Reset()
		k, err := kong.Trace(parser, []string{command})
		if err == nil {
			err = k.PrintUsage(false)
		}
		if err != nil {
			t.Fatal(err)
		}
		return out.String()
	}
	whole, err := newParser(&CLI{}, s)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range whole.Model.Children {
		partial, err := parserFor([]string{c.Name}, &CLI{}, s)
		if err != nil {
			t.Fatal(err)
		}
		if got, want := helpOf(partial, c.Name), helpOf(whole, c.Name); got != want || !strings.Contains(got, c.Name) {
			t.Errorf("the help of %s is\n%s\nwant\n%s", c.Name, got, want)
		}
	}
}
