package root

import (
	"slices"

	"github.com/alecthomas/kong"
)

// longestFlagList is the most flags that the help lists under one heading.
const longestFlagList = 10

// flagGroups are the headings for the group tags of flags, in the order of the help. A flag without the tag is common.
var flagGroups = []kong.Group{
	{Key: "", Title: "Common flags:"},
	{Key: "namespace", Title: "Namespace:"},
	{Key: "variables", Title: "Variables:"},
	{Key: "environments", Title: "Several stacks:"},
	{Key: "guards", Title: "Guards:"},
	{Key: "oidc", Title: "Identity providers:"},
	{Key: "s3", Title: "S3 stores:"},
	{Key: "addresses", Title: "Addresses:"},
	{Key: "network", Title: "Network:"},
	{Key: "images", Title: "Images:"},
	{Key: "runtime", Title: "Container runtime:"},
	{Key: "limits", Title: "Limits and timeouts:"},
	{Key: "snapshots", Title: "Snapshots:"},
	{Key: "services", Title: "System services:"},
	{Key: "destroy", Title: "Destroying:"},
	{Key: "application", Title: "What the application needs:"},
	{Key: "machines", Title: "Machines:"},
	{Key: "emergencies", Title: "Emergencies:"},
	{Key: "logs", Title: "Logging:"},
	{Key: "output", Title: "Output:"},
}

// flagSection is a heading of a command's help, with its flags.
type flagSection struct {
	title string
	flags []*kong.Flag
}

// flagSections arranges the visible flags of a command for the help, the man page and the reference.
// A short list has the order of the groups, but only one heading.
func flagSections(flags []*kong.Flag) []flagSection {
	var sections []flagSection
	var all []*kong.Flag
	for _, group := range flagGroups {
		members := flagsInGroup(flags, group)
		if len(members) > 0 {
			sections = append(sections, flagSection{group.Title, members})
			all = append(all, members...)
		}
	}
	if len(all) > 0 && len(all) <= longestFlagList {
		return []flagSection{{"Flags:", all}}
	}
	return sections
}

func flagsInGroup(flags []*kong.Flag, group kong.Group) []*kong.Flag {
	return slices.DeleteFunc(slices.Clone(flags), func(f *kong.Flag) bool { return f.Hidden || f.Tag.Group != group.Key })
}

// commandFlags returns the visible flags of a command, its default subcommand and its parents, without the global ones.
func commandFlags(c *kong.Node) []*kong.Flag {
	var flags []*kong.Flag
	if c.DefaultCmd != nil {
		flags = c.DefaultCmd.Flags
	}
	for n := c; n.Parent != nil; n = n.Parent {
		flags = slices.Concat(flags, n.Flags)
	}
	return slices.DeleteFunc(flags, func(f *kong.Flag) bool { return f.Hidden })
}
