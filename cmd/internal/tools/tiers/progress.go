package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
)

// event is a line of go test -json.
type event struct {
	Action, Package, Test, Output string
	Elapsed                       float64
}

func (e event) name() string {
	return strings.TrimSpace(strings.TrimPrefix(e.Package, "github.com/berthdev/berth/") + " " + e.Test)
}

// progress prints the results of go test -json as they arrive, and the output of the tests that have not passed.
type progress struct {
	out  io.Writer
	show string // packages, tests or output

	failed []string           // the names of tests and packages
	held   map[string][]event // the output of each running package
	passed map[[2]string]bool // by package and test; includes those that were skipped

	ranSubtest, skipped bool
}

func (p *progress) follow(events io.Reader) error {
	p.held, p.passed = map[string][]event{}, map[[2]string]bool{}
	for lines := bufio.NewReader(events); ; {
		line, err := lines.ReadBytes('\n')
		var e event
		if json.Unmarshal(line, &e) == nil {
			p.add(e)
		} else {
			fmt.Fprintf(p.out, "%s", line)
		}
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

func (p *progress) add(e event) {
	if e.Action == "fail" {
		p.failed = append(p.failed, e.name())
	}
	p.ranSubtest = p.ranSubtest || e.Action == "run" && strings.Contains(e.Test, "/")
	p.skipped = p.skipped || e.Action == "skip"
	if p.show == "output" || e.Action == "build-output" {
		fmt.Fprint(p.out, e.Output)
		return
	}
	switch e.Action {
	case "output":
		p.held[e.Package] = append(p.held[e.Package], e)
	case "pass", "skip", "fail":
		p.end(e)
	}
}

func (p *progress) end(e event) {
	failed, isPackage := e.Action == "fail", e.Test == ""
	p.passed[[2]string{e.Package, e.Test}] = !failed
	if isPackage && failed {
		p.printFailures(e.Package)
	}
	if isPackage {
		delete(p.held, e.Package)
	}
	if isPackage || failed || p.show == "tests" {
		fmt.Fprintf(p.out, "%s %s (%.1fs)\n", strings.ToUpper(e.Action), e.name(), e.Elapsed)
	}
}

// printFailures also prints the output of the tests that a panic or a timeout has kept from ending.
func (p *progress) printFailures(pkg string) {
	for _, e := range p.held[pkg] {
		if !p.passed[[2]string{pkg, e.Test}] {
			fmt.Fprint(p.out, e.Output)
		}
	}
}
