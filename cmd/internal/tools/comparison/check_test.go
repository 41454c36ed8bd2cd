package main

import (
	"io"
	"strings"
	"testing"
)

func TestDifferencesMustBeListedAndReported(t *testing.T) {
	same, other := observations{"mode": {"644"}}, observations{"mode": {"444"}}
	e := expectations{
		answers: map[string]observations{"plain": same, "listed": same},
		known:   map[string]map[string]string{"listed": {"mode": "read-only"}},
	}
	notes := []string{"lost: The file is read-only."}
	for _, c := range []struct {
		result  result
		failure string
	}{
		{result{Name: "plain", Seen: same}, ""},
		{result{Name: "plain", Seen: other, Notes: notes}, "not listed"},
		{result{Name: "plain"}, "not listed"},
		{result{Name: "plain", Seen: observations{"mode": {"644"}, "extra": {""}}}, "extra:"},
		{result{Name: "plain", Seen: same, Errors: []string{"apply"}}, "errors:"},
		{result{Name: "listed", Seen: other, Notes: notes}, ""},
		{result{Name: "listed", Seen: other}, "no note"},
		{result{Name: "listed", Seen: same, Notes: notes}, "does not differ"},
		{result{Name: "new", Seen: same}, "not recorded"},
	} {
		got := strings.Join(e.compare(c.result).failures, "\n")
		if (got == "") != (c.failure == "") || !strings.Contains(got, c.failure) {
			t.Errorf("%+v: got %q, want %q", c.result, got, c.failure)
		}
	}
}

func TestKnownDifferencesAreLimited(t *testing.T) {
	e, err := readExpectations("testdata")
	if err != nil {
		t.Fatal(err)
	}
	var results []result
	for _, name := range e.core {
		e.known[name] = map[string]string{errorsKey: "lost"}
		results = append(results, result{Name: name, Seen: e.answers[name], Errors: []string{"apply"}, Notes: []string{"lost"}})
		if err := e.check(io.Discard, results); (err == nil) != (len(e.core)-len(results) >= minimumSame) {
			t.Errorf("with %d differing cases: %v", len(results), err)
		}
	}
}

func TestAllCasesHaveValidSteps(t *testing.T) {
	if _, err := readCases("testdata", ""); err != nil {
		t.Fatal(err)
	}
}
