package main

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/berthdev/berth/cmd/internal/tools/testlist"
)

// drillRuns returns the arguments of a go test command for each selected drill. Many drills measure seconds, so each one
// has the machine to itself.
func drillRuns(all []testlist.Test, part, only string) (runs [][]string, _ error) {
	drills := slices.DeleteFunc(slices.Clone(all), func(t testlist.Test) bool { return t.Tier != testlist.Drill })
	number, count, err := parsePart(cmp.Or(part, "1/1"), len(drills))
	if err != nil {
		return nil, err
	}
	pattern, subtests, _ := strings.Cut(only, "/")
	names, err := regexp.Compile(pattern)
	if err != nil {
		return nil, fmt.Errorf("ONLY must be a regular expression: %w", err)
	}
	for _, drill := range divide(drills, count)[number-1] {
		if names.MatchString(drill.Name) {
			runs = append(runs, []string{strings.TrimSuffix("-test.run=^"+drill.Name+"$/"+subtests, "/"), drill.Package})
		}
	}
	if len(runs) == 0 {
		return nil, fmt.Errorf("no drill of share %d/%d matches %q", number, count, pattern)
	}
	return runs, nil
}

func parsePart(part string, drills int) (number, count int, _ error) {
	first, second, _ := strings.Cut(part, "/")
	number, _ = strconv.Atoi(first) // 0 is refused below.
	count, _ = strconv.Atoi(second)
	if number < 1 || number > count || count > drills {
		return 0, 0, fmt.Errorf("PART is %q, but must name a share such as 3/8, of at most %d shares", part, drills)
	}
	return number, count, nil
}

// divide makes shares of similar durations. It gives the longest remaining drill to the shortest share.
func divide(drills []testlist.Test, count int) [][]testlist.Test {
	longestFirst := func(a, b testlist.Test) int {
		return cmp.Or(cmp.Compare(b.Takes, a.Takes), cmp.Compare(a.Name, b.Name))
	}
	shares, totals := make([][]testlist.Test, count), make([]time.Duration, count)
	for _, drill := range slices.SortedFunc(slices.Values(drills), longestFirst) {
		shortest := slices.Index(totals, slices.Min(totals))
		shares[shortest] = append(shares[shortest], drill)
		totals[shortest] += drill.Takes
	}
	return shares
}
