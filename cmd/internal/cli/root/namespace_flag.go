package root

import (
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

// moveNamespaceFlags turns berth -n shop get pods, an order that kubectl accepts, into berth get -n shop pods.
// The flag cannot be global, because its meaning and its default depend on the command.
func moveNamespaceFlags(app *kong.Application, args []string) []string {
	node, rest := app.Node, args
	var command, moved []string
	for len(rest) > 0 && rest[0] != "--" && len(node.Children) > 0 {
		word := rest[0]
		if !strings.HasPrefix(word, "-") {
			at := slices.IndexFunc(node.Children, func(c *kong.Node) bool { return c.Name == word || slices.Contains(c.Aliases, word) })
			if at < 0 {
				break
			}
			node = node.Children[at]
			command, rest = append(command, word), rest[1:]
			continue
		}
		isNamespace, length := isNamespaceFlag(app, word), 1
		if slices.Contains(namespaceFlagNames, word) || valueFollows(node, word) {
			length = 2
		}
		if length > len(rest) {
			return args // The parser reports the missing value.
		}
		if isNamespace {
			moved = append(moved, rest[:length]...)
		} else {
			command = append(command, rest[:length]...)
		}
		rest = rest[length:]
	}
	if node == app.Node { // The error must be about the unknown command.
		return slices.Concat(command, rest, moved)
	}
	return slices.Concat(command, moved, rest)
}

var namespaceFlagNames = []string{"-n", "--namespace", "-namespace"}

// isNamespaceFlag reports whether a word is the namespace flag, with or without its value.
func isNamespaceFlag(app *kong.Application, word string) bool {
	name, _, _ := strings.Cut(word, "=")
	if slices.Contains(namespaceFlagNames, name) {
		return true
	}
	if !strings.HasPrefix(name, "-n") {
		return false
	}
	long := map[string]bool{}
	collectFlags(app.Node, long)
	return !long[name[1:]] // -nshop, but not -no-color
}
