package main

import (
	"go/build"
	"io"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// TestFailuresCanBeRepeated soaks a package with tests that fail for some seeds.
func TestFailuresCanBeRepeated(t *testing.T) {
	if testing.Short() {
		t.Skip("builds a test binary")
	}
	tests, err := find("testdata")
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, x := range tests {
		names = append(names, x.name)
	}
	if want := []string{"TestLoop", "TestProperty", "TestSkipped"}; !slices.Equal(names, want) {
		t.Fatalf("found %v, want %v", names, want)
	}
	if err := compile(t.Context(), tests, t.TempDir()); err != nil {
		t.Fatal(err)
	}
	runAll(t.Context(), tests, time.Minute, 1, io.Discard) // it ends when no test is left
	failure := report(tests, io.Discard)
	for _, x := range tests {
		if x.name == "TestSkipped" {
			if !x.skipped || x.runs != 1 {
				t.Errorf("a test that skips itself: %+v", x)
			}
			continue
		}
		seed := regexp.MustCompile(`^go test ./example -run '\^` + x.name + `\$' (-rapid.seed=\d+)$`).FindStringSubmatch(x.repeat)
		if seed == nil || failure == nil || !strings.Contains(failure.Error(), x.repeat) {
			t.Fatalf("%s is repeated by %q, and the report says: %v", x.name, x.repeat, failure)
		}
		out, _ := exec.Command(x.binary, "-test.run", x.name, seed[1], "-rapid.checks=1", "-rapid.nofailfile").CombinedOutput()
		if !strings.Contains(string(out), "unlucky") {
			t.Errorf("the first case of %s does not fail:\n%s", x.repeat, out)
		}
	}
}

func TestSimulationGetsHalfOfTheTime(t *testing.T) {
	whole, slow, fast := &test{pkg: simulation}, &test{pkg: "./a"}, &test{pkg: "./b"}
	takes := map[*test]time.Duration{whole: 30 * time.Second, slow: 10 * time.Second, fast: time.Second}
	for total := time.Duration(0); total < time.Hour; {
		x := next([]*test{slow, whole, fast})
		x.runs++
		x.spent += takes[x]
		total += takes[x]
	}
	for x, want := range map[*test]time.Duration{whole: 30 * time.Minute, slow: 15 * time.Minute, fast: 15 * time.Minute} {
		if (x.spent - want).Abs() > time.Minute {
			t.Errorf("%s has had %s of an hour, want %s", x.pkg, x.spent, want)
		}
	}
}

// TestRandomTestsHaveFixedSeeds finds packages in which rapid would choose new seeds in make test.
func TestRandomTestsHaveFixedSeeds(t *testing.T) {
	tests, err := find("../../../..")
	if err != nil || len(tests) < 80 {
		t.Fatalf("found %d random tests: %v", len(tests), err)
	}
	for _, x := range slices.CompactFunc(tests, func(a, b *test) bool { return a.pkg == b.pkg }) {
		p, err := build.ImportDir(x.dir, 0)
		if err != nil {
			t.Fatal(err)
		}
		if !slices.Contains(slices.Concat(p.Imports, p.TestImports, p.XTestImports), "github.com/berthdev/berth/cluster/clustertest/seeds") {
			t.Errorf("%s has random tests, and needs a file like planner/seed_test.go", x.pkg)
		}
	}
}
