// Command testsummary counts the tests in files with the output of go test -json, and lists those that were skipped or
// left out. In CI it fails if a test was skipped because the machine lacks something, such as root or a program.
//
//tier:long
package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/berthdev/berth/cmd/internal/tools/testlist"
)

type options struct {
	inCI     bool
	complete bool   // each declared test must have run exactly once
	left     string // what else the run has left out; empty: list nothing
	declared []test
}

func run(paths []string, o options, w io.Writer) error {
	r := newResults()
	for _, path := range paths {
		f, err := os.Open(path)
		if err == nil {
			err = errors.Join(r.read(f), f.Close())
		}
		if err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
	}
	var problems []error
	if n := reportSkips(w, r.skipped); n > 0 && o.inCI {
		problems = append(problems, fmt.Errorf("%d tests were skipped that CI has to run", n))
	} else if n > 0 {
		fmt.Fprintf(w, "To run %d of these, use Linux as root, outside of an unprivileged container, and install what they name.\n", n)
	}
	missing := r.missing(o.declared)
	if o.left != "" {
		fmt.Fprintf(w, "\nLeft for make test-all: %s, and %d tests:\n", o.left, len(missing))
		printByPackage(w, missing)
	}
	if o.complete {
		for _, t := range missing {
			problems = append(problems, fmt.Errorf("%s was not run", t))
		}
		for _, t := range r.repeated() {
			problems = append(problems, fmt.Errorf("%s was run more than once", t))
		}
	}
	fmt.Fprintf(w, "\n%d passed, %d failed, %d skipped\n", r.count["pass"], r.count["fail"], r.count["skip"])
	if r.count["fail"] > 0 || r.count["pass"] == 0 {
		problems = append(problems, errors.New("the tests have not passed"))
	}
	return errors.Join(problems...)
}

// printByPackage prints a line for each package of tests that are ordered by package.
func printByPackage(w io.Writer, tests []test) {
	const most = 3 // names in a line
	for len(tests) > 0 {
		var names []string
		pkg := tests[0].pkg
		for ; len(tests) > 0 && tests[0].pkg == pkg; tests = tests[1:] {
			names = append(names, tests[0].name)
		}
		if len(names) > most {
			names = []string{fmt.Sprint(len(names), " tests")}
		}
		fmt.Fprintf(w, "    %-28s %s\n", pkg, strings.Join(names, ", "))
	}
}

func main() {
	o := options{inCI: os.Getenv("CI") == "true"}
	flag.BoolVar(&o.complete, "complete", false, "fail unless each test of the module has run exactly once")
	flag.StringVar(&o.left, "left", "", "list the tests of the module that have not run, after this description of the other checks")
	flag.Parse()
	var err error
	if o.declared, err = declaredTests("./..."); err == nil {
		err = run(flag.Args(), o, os.Stdout)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "testsummary:", err)
		os.Exit(1)
	}
}

// declaredTests returns the tests that make test and make test-all have to run, ordered by package.
func declaredTests(pattern string) (tests []test, _ error) {
	all, err := testlist.Load(pattern)
	for _, t := range all {
		if t.Tier != testlist.Drill {
			tests = append(tests, newTest(t.Package, t.Name))
		}
	}
	return tests, err
}
