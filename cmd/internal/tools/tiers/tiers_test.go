package main

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/berthdev/berth/cmd/internal/tools/testlist"
)

const root = "../../../.."

func TestEqualNamesKeepTheirOwnTiers(t *testing.T) {
	all := []testlist.Test{
		{Package: "a", Name: "TestFast", Tier: testlist.Basic},
		{Package: "a", Name: "TestChaos", Tier: testlist.Long},
		{Package: "b", Name: "TestChaos", Tier: testlist.Basic},
		{Package: "c", Name: "TestFast", Tier: testlist.Basic},
		{Package: "d", Name: "TestReal", Tier: testlist.Long},
		{Package: "d", Name: "TestRealDrill", Tier: testlist.Drill},
	}
	for tier, want := range map[testlist.Tier]string{
		testlist.Basic: "[[-test.skip=^(TestChaos)$ a c] [-test.skip=^()$ b]]",
		testlist.Long:  "[[-test.run=^(TestChaos|TestReal)$ a d]]",
	} {
		if got := fmt.Sprint(tierRuns(all, tier)); got != want {
			t.Errorf("%s: got %s, want %s", tier, got, want)
		}
	}
}

func TestSelectionOfDrills(t *testing.T) {
	var all []testlist.Test
	for name, minutes := range map[string]time.Duration{"A": 2, "B": 5, "C": 3} {
		all = append(all, testlist.Test{Package: "p", Name: name, Tier: testlist.Drill, Takes: minutes * time.Minute})
	}
	for _, c := range []struct{ part, only, want string }{
		{"1/2", "", "[B]"},
		{"2/2", "", "[C A]"},
		{"", "A", "[A]"},
		{"1/2", "A", "no drill of share 1/2"},
		{"", "(", "must be a regular expression"},
		{"0/2", "", "such as 3/8"},
		{"3/2", "", "such as 3/8"},
		{"1/4", "", "at most 3 shares"},
		{"1", "", "such as 3/8"},
	} {
		drills, err := selectDrills(all, c.part, c.only)
		var names []string
		for _, drill := range drills {
			names = append(names, drill.Name)
		}
		if got := fmt.Sprint(names, err); !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestScheduleRunsEveryDrillOnce(t *testing.T) {
	const longestShare = 45 * time.Minute
	all, err := testlist.Load(root + "/...")
	if err != nil {
		t.Fatal(err)
	}
	drills := slices.DeleteFunc(all, func(t testlist.Test) bool { return t.Tier != testlist.Drill })
	parts := scheduledParts(t)
	if len(drills) < len(parts) {
		t.Skip("most drills need Linux")
	}
	runs := map[string]int{}
	for _, part := range parts {
		number, count, err := parsePart(part, len(drills))
		if err != nil {
			t.Fatal(err)
		}
		share := divide(drills, count)[number-1]
		for _, drill := range share {
			runs[drill.Name]++
		}
		if total := estimate(share); total > longestShare {
			t.Errorf("share %s takes %s; split its longest drill, or add a share to the workflow", part, total)
		}
	}
	for _, drill := range drills {
		if runs[drill.Name] != 1 {
			t.Errorf("the workflow runs %s %d times", drill.Name, runs[drill.Name])
		}
	}
}

func scheduledParts(t *testing.T) []string {
	var workflow struct {
		Jobs map[string]struct {
			Strategy struct{ Matrix struct{ Part []string } }
		}
	}
	text, err := os.ReadFile(root + "/.github/workflows/drills.yml")
	if err == nil {
		err = yaml.Unmarshal(text, &workflow)
	}
	if err != nil {
		t.Fatal(err)
	}
	return workflow.Jobs["drills"].Strategy.Matrix.Part
}
