package main

import (
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
)

// expected matches the reasons of tests that other targets run, or that depend on the kernel, the file system or chance.
var expected = regexp.MustCompile(`^(make \w+ runs it|this kernel |this machine has no loop devices|no legacy tables|no directory on a disk|` +
	`this runtime has no|this user may listen|the directory for tests is|the damage hit|package time has read|refused$|needs the source of)`)

// reportSkips prints the skipped tests, and returns how many of them were not expected.
func reportSkips(w io.Writer, byReason map[string][]string) (unexpected int) {
	const most = 5 // names for one reason
	for _, reason := range slices.Sorted(maps.Keys(byReason)) {
		tests := slices.Compact(slices.Sorted(slices.Values(byReason[reason])))
		fmt.Fprintf(w, "Skipped %d: %s\n", len(tests), reason)
		for _, name := range tests[:min(len(tests), most)] {
			fmt.Fprintln(w, "   ", name)
		}
		if len(tests) > most {
			fmt.Fprintf(w, "    and %d more\n", len(tests)-most)
		}
		if !expected.MatchString(reason) {
			unexpected += len(tests)
		}
	}
	return unexpected
}
