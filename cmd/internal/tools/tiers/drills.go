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

// lanes is how many drills share the machine. They mostly wait, but four at once make two CPUs miss heartbeats.
const lanes = 3

// selectDrills returns the drills of a share whose names match a pattern, the longest first.
func selectDrills(all []testlist.Test, part, pattern string) ([]testlist.Test, error) {
	drills := slices.DeleteFunc(slices.Clone(all), func(t testlist.Test) bool { return t.Tier != testlist.Drill })
	number, count, err := parsePart(cmp.Or(part, "1/1"), len(drills))
	if err != nil {
		return nil, err
	}
	names, err := regexp.Compile(pattern)
	if err != nil {
		return nil, fmt.Errorf("ONLY must be a regular expression: %w", err)
	}
	selected := slices.DeleteFunc(divide(drills, count)[number-1], func(t testlist.Test) bool { return !names.MatchString(t.Name) })
	if len(selected) == 0 {
		return nil, fmt.Errorf("no drill of share %d/%d matches %q", number, count, pattern)
	}
	return selected, nil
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
		totals[shortest] = estimate(shares[shortest])
	}
	return shares
}

// estimate returns how long some drills take on one machine, if they start in their order.
func estimate(drills []testlist.Test) time.Duration {
	var alone time.Duration
	shared := make([]time.Duration, lanes)
	for _, drill := range drills {
		if drill.Alone {
			alone += drill.Takes
		} else {
			shared[slices.Index(shared, slices.Min(shared))] += drill.Takes
		}
	}
	return alone + slices.Max(shared)
}
