package main

import (
	"maps"
	"slices"
	"strings"

	"github.com/berthdev/berth/cmd/internal/tools/testlist"
)

// batch is a set of packages for one go test command. Its pattern applies to all of them, so tests with the same name
// but different tiers need separate batches.
type batch struct {
	packages []string
	selected map[string]bool // by the name of each test
}

// tierRuns returns the arguments of the go test commands that together run exactly the tests of a tier. They leave out
// the packages without such tests, which are then not compiled.
func tierRuns(all []testlist.Test, tier testlist.Tier) (runs [][]string) {
	var packages []string
	selected := map[string]map[string]bool{} // by package
	for _, t := range all {
		if selected[t.Package] == nil {
			selected[t.Package] = map[string]bool{}
		}
		selected[t.Package][t.Name] = t.Tier == tier
		if t.Tier == tier {
			packages = append(packages, t.Package)
		}
	}
	var batches []batch
	for _, pkg := range slices.Compact(packages) {
		i := slices.IndexFunc(batches, func(b batch) bool { return b.agreesWith(selected[pkg]) })
		if i < 0 {
			i = len(batches)
			batches = append(batches, batch{selected: map[string]bool{}})
		}
		batches[i].packages = append(batches[i].packages, pkg)
		maps.Copy(batches[i].selected, selected[pkg])
	}
	for _, b := range batches {
		runs = append(runs, append([]string{b.flag(tier)}, b.packages...))
	}
	return runs
}

func (b batch) agreesWith(other map[string]bool) bool {
	for name, there := range other {
		if here, exists := b.selected[name]; exists && here != there {
			return false
		}
	}
	return true
}

// flag never names the basic tests, so that a new one does not invalidate the cached results of other packages.
func (b batch) flag(tier testlist.Tier) string {
	if tier == testlist.Basic {
		return "-test.skip=" + b.pattern(false)
	}
	return "-test.run=" + b.pattern(true)
}

func (b batch) pattern(selected bool) string {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(b.selected)), func(name string) bool { return b.selected[name] != selected })
	return "^(" + strings.Join(names, "|") + ")$"
}
