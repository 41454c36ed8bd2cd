package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestOnlyCIFailsForASkip(t *testing.T) {
	for _, c := range []struct {
		reason      string
		inCI, fails bool
	}{
		{"iptables needs root", false, false},
		{"iptables needs root", true, true},
		{"", true, true},
		{"make kernel runs it", true, false},
		{"this kernel has no btrfs", true, false},
	} {
		path := filepath.Join(t.TempDir(), "run.json")
		events := fmt.Sprintf(`{"Action":"output","Package":"p","Test":"TestA","Output":"    a_test.go:9: %s\n"}
{"Action":"output","Package":"p","Test":"TestA","Output":"--- SKIP: TestA (0.00s)\n"}
{"Action":"skip","Package":"p","Test":"TestA"}
{"Action":"pass","Package":"p","Test":"TestB"}
{"Action":"skip","Package":"without/tests"}`, c.reason)
		if err := os.WriteFile(path, []byte(events), 0o600); err != nil {
			t.Fatal(err)
		}
		var out strings.Builder
		err := run([]string{path}, options{inCI: c.inCI}, &out)
		if want := "Skipped 1: " + c.reason + "\n    p TestA\n"; (err != nil) != c.fails || !strings.HasPrefix(out.String(), want) {
			t.Errorf("%+v: the error is %v, and the output:\n%s", c, err, &out)
		}
	}
}

func TestEachTestRunsOnce(t *testing.T) {
	for passed, want := range map[string]string{
		"TestA TestB":                       "<nil>",
		"TestA/x TestA TestB TestA/y TestA": "<nil>",
		"TestA":                             "p TestB was not run",
		"TestA TestB TestB":                 "p TestB was run more than once",
		"TestA/x TestA TestB TestA/x TestA": "p TestA/x was run more than once",
	} {
		var events, out strings.Builder
		for name := range strings.FieldsSeq(passed) {
			fmt.Fprintf(&events, `{"Action":"pass","Package":"p","Test":%q}`, name)
		}
		path := filepath.Join(t.TempDir(), "run.json")
		if err := os.WriteFile(path, []byte(events.String()), 0o600); err != nil {
			t.Fatal(err)
		}
		err := run([]string{path}, options{complete: true, left: "the linter", declared: []test{{"p", "TestA"}, {"p", "TestB"}}}, &out)
		count := fmt.Sprintf("\n%d passed, 0 failed, 0 skipped\n", len(strings.Fields(passed)))
		if fmt.Sprint(err) != want || !strings.HasSuffix(out.String(), count) || strings.Contains(out.String(), "TestB") == strings.Contains(passed, "TestB") {
			t.Errorf("%s: the error is %v, want %s; the output is:\n%s", passed, err, want, &out)
		}
	}
}

func TestDeclaredTestsIncludeThisOne(t *testing.T) {
	if tests, err := declaredTests("."); !slices.Contains(tests, test{"cmd/internal/tools/testsummary", t.Name()}) {
		t.Errorf("got %v, %v", tests, err)
	}
}
