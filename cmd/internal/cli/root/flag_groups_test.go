package root

import (
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"
)

func TestLongListsOfFlagsAreGrouped(t *testing.T) {
	for _, c := range visibleCommands(testParser(t).Model.Node) {
		flags := commandFlags(c)
		var listed []*kong.Flag
		for _, section := range flagSections(flags) {
			listed = append(listed, section.flags...)
			if len(section.flags) > longestFlagList {
				t.Errorf("berth %s has %d flags under %q; give some of them another group tag", commandPath(c), len(section.flags), section.title)
			}
		}
		for _, f := range flags {
			if !slices.Contains(listed, f) {
				t.Errorf("berth %s --%s has the group %q, which is not in flagGroups", commandPath(c), f.Name, f.Tag.Group)
			}
		}
	}
}

func TestReferenceNamesAndDescribesEveryFlag(t *testing.T) {
	app := testParser(t).Model
	pages := referencePages(app)
	unwrap := func(text string) string { return strings.Join(strings.Fields(text), " ") }
	index := unwrap(pages["commands.md"])
	for _, c := range visibleCommands(app.Node) {
		page := unwrap(pages["commands/"+referenceFile(c)])
		for _, f := range ownFlags(c) {
			if !strings.Contains(page, "`"+flagSynopsis(f)+"`") {
				t.Errorf("the page of berth %s does not name --%s", commandPath(c), f.Name)
			}
			if n := strings.Count(page+index, unwrap(flagEntry(f))); n != 1 {
				t.Errorf("the page of berth %s and the index describe --%s %d times, want once", commandPath(c), f.Name, n)
			}
		}
	}
}
