package root

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

// sharedFlags are the flags that the index of the reference describes, and to which the pages of commands link.
type sharedFlags []*kong.Flag

// findSharedFlags returns the grouped flags that at least three pages would describe alike. If a name has several
// descriptions, only the most frequent one is shared, so that a link is never ambiguous.
func findSharedFlags(app *kong.Application) sharedFlags {
	var grouped []*kong.Flag
	pages := map[string]int{}
	for _, c := range visibleCommands(app.Node) {
		for _, f := range ownFlags(c) {
			if f.Tag.Group != "" {
				grouped = append(grouped, f)
				pages[flagEntry(f)]++
			}
		}
	}
	slices.SortStableFunc(grouped, func(a, b *kong.Flag) int { return pages[flagEntry(b)] - pages[flagEntry(a)] })
	var shared sharedFlags
	for _, f := range grouped {
		nameIsTaken := slices.ContainsFunc(shared, func(other *kong.Flag) bool { return other.Name == f.Name })
		if pages[flagEntry(f)] >= 3 && !nameIsTaken {
			shared = append(shared, f)
		}
	}
	return shared
}

func (shared sharedFlags) has(f *kong.Flag) bool {
	return slices.ContainsFunc(shared, func(other *kong.Flag) bool {
		return other.Tag.Group == f.Tag.Group && flagEntry(other) == flagEntry(f)
	})
}

// describe writes the section of the index.
func (shared sharedFlags) describe(w io.Writer) {
	fmt.Fprint(w, "\n## Shared flags\n\nSeveral commands have these flags. The page of each command names those that it accepts.\n")
	for _, group := range flagGroups {
		if flags := flagsInGroup(shared, group); len(flags) > 0 {
			fmt.Fprintf(w, "\n### %s\n\n", heading(group.Title))
			referenceFlags(w, flags)
		}
	}
}

// list writes flags on the page of a command: its own with their descriptions, and the shared ones with a link.
func (shared sharedFlags) list(w io.Writer, flags []*kong.Flag) {
	referenceFlags(w, slices.DeleteFunc(slices.Clone(flags), shared.has))
	for _, group := range flagGroups {
		var names []string
		for _, f := range flagsInGroup(flags, group) {
			if shared.has(f) {
				names = append(names, "`"+flagSynopsis(f)+"`")
			}
		}
		if len(names) > 0 {
			anchor := strings.ReplaceAll(strings.ToLower(heading(group.Title)), " ", "-")
			writeWrapped(w, "- ", "  ", strings.Join(names, ", ")+":")
			fmt.Fprintf(w, "  See the [shared flags](../commands.md#%s).\n", anchor)
		}
	}
}

func flagEntry(f *kong.Flag) string { return "`" + flagSynopsis(f) + "`: " + prose(valueHelp(f.Value)) }

func heading(title string) string { return strings.TrimSuffix(title, ":") }
