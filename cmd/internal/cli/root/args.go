package root

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/alecthomas/kong"
	"github.com/mattn/go-shellwords"
)

// normalize brings arguments to one form: Terraform's -out=p and -auto-approve become --out=p and
// --auto-approve. It changes only names of existing long flags, so that -f and -C keep their
// meaning, and nothing after "--". It also inserts the default arguments of the environment.
func normalize(app *kong.Application, args []string, env func(string) string) ([]string, error) {
	args, err := withDefaultArgs(app, moveNamespaceFlags(app, args), env)
	if err != nil {
		return nil, err
	}
	if at := foreignWords(app, args); at < len(args) {
		args = slices.Insert(slices.Clone(args), at, "--")
	}
	long := map[string]bool{"help": true}
	collectFlags(app.Node, long)
	out := make([]string, 0, len(args))
	for i, a := range args {
		if a == "--" {
			return append(out, args[i:]...), nil
		}
		if len(a) > 2 && a[0] == '-' && a[1] != '-' {
			name, _, _ := strings.Cut(a[1:], "=")
			if long[name] || foreignFlags[name] != "" && len(name) > 1 {
				a = "-" + a
			}
		}
		out = append(out, a)
	}
	return out, nil
}

// withDefaultArgs inserts the words of BERTH_CLI_ARGS, then those of BERTH_CLI_ARGS_<command>, after
// the command's name: they may be its flags, and the flags that the user typed must win.
func withDefaultArgs(app *kong.Application, args []string, env func(string) string) ([]string, error) {
	node, end := typedCommand(app, args)
	names := []string{"BERTH_CLI_ARGS"}
	if node != app.Node {
		names = append(names, "BERTH_CLI_ARGS_"+strings.NewReplacer(" ", "_", "-", "_").Replace(commandPath(node)))
	}
	var extra []string
	for _, name := range names {
		words, err := shellwords.Parse(env(name))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		extra = append(extra, words...)
	}
	if len(args) == 0 {
		return args, nil
	}
	return slices.Concat(args[:end], extra, args[end:]), nil
}

// typedCommand returns the command that args name, and the index after its last word.
func typedCommand(app *kong.Application, args []string) (node *kong.Node, end int) {
	node = app.Node
	for i := 0; i < len(args) && args[i] != "--"; i++ {
		a := args[i]
		if len(a) > 1 && a[0] == '-' {
			if valueFollows(node, a) {
				i++
			}
			continue
		}
		at := slices.IndexFunc(node.Children, func(c *kong.Node) bool { return c.Name == a || slices.Contains(c.Aliases, a) })
		if at < 0 {
			break
		}
		node, end = node.Children[at], i+1
	}
	return node, end
}

// foreignWords returns the index of the first word that belongs to another program, as in berth
// exec POD ls -l: flags from there on are not Berth's. It returns the length of args if there is
// none, or if "--" already separates them.
func foreignWords(app *kong.Application, args []string) int {
	node, given := app.Node, 0
	for i := 0; i < len(args); i++ {
		switch a := args[i]; {
		case a == "--":
			return len(args)
		case len(a) > 1 && a[0] == '-':
			if valueFollows(node, a) {
				i++
			}
		case len(node.Children) > 0:
			at := slices.IndexFunc(node.Children, func(c *kong.Node) bool { return c.Name == a })
			if at < 0 {
				return len(args)
			}
			node = node.Children[at]
		case given < len(node.Positional) && node.Positional[given].Tag.Has("command"):
			return i
		default:
			given++
		}
	}
	return len(args)
}

// valueFollows reports whether the next word is the value of the flag in word.
func valueFollows(node *kong.Node, word string) bool {
	if strings.Contains(word, "=") {
		return false
	}
	takes := func(f *kong.Flag) bool { return f != nil && !f.IsBool() && !f.IsCounter() }
	if f := longFlag(node, word); f != nil || strings.HasPrefix(word, "--") {
		return takes(f)
	}
	for i, short := range word[1:] { // -itn shop, -nshop
		if takes(shortFlag(node, short)) {
			return i == len(word)-2
		}
	}
	return false
}

// flagOf returns the flag of a command or its parents for a word such as --name, -name=value or -n,
// or nil.
func flagOf(node *kong.Node, word string) *kong.Flag {
	if f := longFlag(node, word); f != nil || strings.HasPrefix(word, "--") {
		return f
	}
	short, _ := utf8.DecodeRuneInString(word[1:])
	return shortFlag(node, short)
}

func longFlag(node *kong.Node, word string) *kong.Flag {
	name, _, _ := strings.Cut(strings.TrimLeft(word, "-"), "=")
	return findFlag(node, func(f *kong.Flag) bool {
		return f.Name == name || f.Tag.Negatable != "" && "no-"+f.Name == name
	})
}

func shortFlag(node *kong.Node, short rune) *kong.Flag {
	return findFlag(node, func(f *kong.Flag) bool { return f.Short == short })
}

func findFlag(node *kong.Node, is func(*kong.Flag) bool) *kong.Flag {
	for n := node; n != nil; n = n.Parent {
		flags := n.Flags
		if n.DefaultCmd != nil {
			flags = slices.Concat(flags, n.DefaultCmd.Flags)
		}
		if at := slices.IndexFunc(flags, is); at >= 0 {
			return flags[at]
		}
	}
	return nil
}

// flagBelow reports whether a subcommand of node has the flag of the word.
func flagBelow(node *kong.Node, word string) bool {
	return slices.ContainsFunc(node.Children, func(c *kong.Node) bool { return flagOf(c, word) != nil || flagBelow(c, word) })
}

// helpWords turns berth help rollout undo, and berth rollout help undo, into berth rollout undo
// --help. Words that are no commands there are left to the parser, which refuses them.
func helpWords(app *kong.Application, args []string) []string {
	node, asked := app.Node, false
	var out []string
	for i, a := range args {
		if len(node.Children) == 0 {
			break
		}
		at := slices.IndexFunc(node.Children, func(c *kong.Node) bool { return c.Name == a })
		switch {
		case at >= 0:
			node = node.Children[at]
			out = append(out, a)
		case a == "help" && !asked:
			asked = true
		case !asked:
			return args
		case strings.HasPrefix(a, "-") || node.DefaultCmd != nil:
			return append(out, "--help")
		default:
			return append(out, args[i:]...)
		}
	}
	if !asked {
		return args
	}
	return append(out, "--help")
}

func collectFlags(n *kong.Node, into map[string]bool) {
	for _, f := range n.Flags {
		into[f.Name] = true
		if f.Tag != nil && f.Tag.Negatable != "" {
			into["no-"+f.Name] = true
		}
	}
	for _, c := range n.Children {
		collectFlags(c, into)
	}
}
