package root

import (
	"cmp"
	"reflect"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/berthdev/berth/cmd/internal/cli"
)

// parserFor returns a parser for a command line. Building all commands from their tags takes a third of the time that
// berth needs to start, so the parser has only the commands that args name, unless the result depends on others.
func parserFor(args []string, tree *CLI, s *cli.Session, more ...kong.Option) (*kong.Kong, error) {
	partial, err := newParser(tree, s, append(slices.Clip(more), onlyCommands(args))...)
	if err == nil && needsNoOtherCommands(partial.Model, args, s.Env) {
		return partial, nil
	}
	return newParser(tree, s, more...)
}

// onlyCommands leaves out the top-level commands whose names are not among the words.
func onlyCommands(words []string) kong.Option {
	var others []string
	for f := range reflect.TypeFor[CLI]().Fields() {
		_, command := f.Tag.Lookup("cmd")
		if command && !slices.Contains(words, cmp.Or(f.Tag.Get("name"), strings.ToLower(f.Name))) {
			others = append(others, f.Name)
		}
	}
	return kong.IgnoreFields(`^CLI\.(` + strings.Join(others, "|") + `)$`)
}

// needsNoOtherCommands reports whether args select a command of app, ask for no completion, and have no word such as
// -name, which normalize treats as a long flag if any command has that flag.
func needsNoOtherCommands(app *kong.Application, args []string, env func(string) string) bool {
	if node, _ := typedCommand(app, args); node == app.Node || slices.Contains(args, completeCommand) {
		return false
	}
	args, err := normalize(app, args, env)
	if end := slices.Index(args, "--"); end >= 0 {
		args = args[:end]
	}
	return err == nil && !slices.ContainsFunc(args, func(a string) bool { return len(a) > 2 && a[0] == '-' && a[1] != '-' })
}

// allCommands returns the model of the whole command line.
func allCommands(s *cli.Session) (*kong.Application, error) {
	parser, err := newParser(&CLI{}, s)
	if err != nil {
		return nil, err
	}
	return parser.Model, nil
}
