package main

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
)

const (
	// minimumSame is how many of the core cases must have no difference, not even a known one.
	minimumSame = 35
	// errorsKey is the observation that has the errors of failed steps. Kubernetes' answers have none.
	errorsKey = "errors"
)

// verdict is the comparison of one case.
type verdict struct {
	observations, differences int
	// These describe the differences that are listed and reported, and the violations of the rule.
	known, failures []string
}

func (e expectations) compare(r result) verdict {
	want, recorded := e.answers[r.Name]
	if !recorded {
		return verdict{failures: []string{"the answers of Kubernetes are not recorded"}}
	}
	got := observations{}
	for key := range want {
		got[key] = nil
	}
	maps.Copy(got, r.Seen)
	if len(r.Errors) > 0 {
		got[errorsKey] = r.Errors
	}
	v := verdict{observations: len(got)}
	for _, key := range slices.Sorted(maps.Keys(got)) {
		if slices.Equal(want[key], got[key]) {
			continue
		}
		v.differences++
		description := fmt.Sprintf("%s: Kubernetes %q, Berth %q", key, want[key], got[key])
		text, listed := e.known[r.Name][key]
		switch {
		case !listed:
			v.failures = append(v.failures, description+"; not listed in "+differencesFile)
		case !strings.Contains(strings.Join(r.Notes, "\n"), text):
			v.failures = append(v.failures, fmt.Sprintf("%s; no note contains %q", description, text))
		default:
			v.known = append(v.known, description)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(e.known[r.Name])) {
		if slices.Equal(want[key], got[key]) {
			v.failures = append(v.failures, key+": does not differ; remove it from "+differencesFile)
		}
	}
	return v
}

// totals counts cases by their results, and their observations.
type totals struct {
	same, known, failed       int
	core, coreSame            int
	observations, differences int
}

// check prints each case and the totals. It returns an error if the results violate the rule.
func (e expectations) check(w io.Writer, results []result) error {
	var t totals
	for _, r := range results {
		v := e.compare(r)
		switch {
		case len(v.failures) > 0:
			t.failed++
			fmt.Fprintln(w, "FAILED", r.Name)
		case len(v.known) > 0:
			t.known++
			fmt.Fprintln(w, "known ", r.Name)
		default:
			t.same++
			fmt.Fprintln(w, "same  ", r.Name)
		}
		for _, line := range slices.Concat(v.failures, v.known, r.Notes) {
			fmt.Fprintln(w, "        ", line)
		}
		t.observations += v.observations
		t.differences += v.differences
		if slices.Contains(e.core, r.Name) {
			t.core++
			if v.observations > 0 && v.differences == 0 {
				t.coreSame++
			}
		}
	}
	fmt.Fprintf(w, "\nCases: %d the same, %d with known differences, %d failed\n", t.same, t.known, t.failed)
	fmt.Fprintf(w, "Core cases: %d of %d the same; the minimum is %d of %d\n", t.coreSame, t.core, minimumSame, len(e.core))
	fmt.Fprintf(w, "Observations: %d of %d the same\n", t.observations-t.differences, t.observations)

	var errs []error
	if t.failed > 0 {
		errs = append(errs, fmt.Errorf("%d of %d cases have failed", t.failed, len(results)))
	}
	// A subset fails only if the other cases cannot reach the minimum any more.
	if differing, allowed := t.core-t.coreSame, len(e.core)-minimumSame; differing > allowed {
		errs = append(errs, fmt.Errorf("%d core cases differ, but only %d may", differing, allowed))
	}
	return errors.Join(errs...)
}
