package main

import (
	"encoding/json"
	"errors"
	"io"
	"path"
	"regexp"
	"slices"
	"strings"
)

// test is a test or a subtest.
type test struct{ pkg, name string }

func newTest(importPath, name string) test {
	return test{strings.TrimPrefix(importPath, "github.com/berthdev/berth/"), name}
}

func (t test) String() string { return t.pkg + " " + t.name }

// results are those of one or more runs of go test.
type results struct {
	count   map[string]int      // by action: pass, fail or skip
	skipped map[string][]string // by reason
	runs    map[test]int
	parents map[test]bool // the tests with subtests, which runs may divide among themselves
}

func newResults() *results {
	return &results{count: map[string]int{}, skipped: map[string][]string{}, runs: map[test]int{}, parents: map[test]bool{}}
}

// position is what the testing package puts before a message.
var position = regexp.MustCompile(`^\s+\S+\.go:\d+: `)

// read adds the events of one run.
func (r *results) read(from io.Reader) error {
	last := map[test]string{} // message
	for events := json.NewDecoder(from); ; {
		var e struct{ Action, Package, Test, Output string }
		if err := events.Decode(&e); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		t := newTest(e.Package, e.Test)
		if at := position.FindString(e.Output); at != "" {
			last[t] = strings.TrimSpace(e.Output[len(at):])
		}
		if e.Test == "" || !slices.Contains([]string{"pass", "fail", "skip"}, e.Action) {
			continue
		}
		r.count[e.Action]++
		r.runs[t]++
		r.parents[test{t.pkg, path.Dir(t.name)}] = true
		if e.Action == "skip" {
			r.skipped[last[t]] = append(r.skipped[last[t]], t.String())
		}
	}
}

func (r *results) missing(declared []test) []test {
	return slices.DeleteFunc(slices.Clone(declared), func(t test) bool { return r.runs[t] > 0 })
}

func (r *results) repeated() (names []string) {
	for t, n := range r.runs {
		if n > 1 && !r.parents[t] {
			names = append(names, t.String())
		}
	}
	slices.Sort(names)
	return names
}
