// Package testlist lists the tests of packages with their tiers. It reads the source, because go test -list would link
// every test binary.
//
// A test belongs to make test unless a directive in its comment says otherwise:
//
//	//tier:long              make test-all runs it.
//	//tier:basic             make test runs it, although its package is long.
//	//tier:drill 4m          make drills runs it beside others, where it takes that long. Its name must end in Drill.
//	//tier:drill 4m alone    The same, but it has the machine to itself.
//
// In the comment of a package, the directive //tier:long changes the default for all of its tests.
//
//tier:long
package testlist

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/doc"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// Tier says which target of the Makefile runs a test.
type Tier string

// The tiers.
const (
	Basic Tier = "basic"
	Long  Tier = "long"
	Drill Tier = "drill"
)

// Test is a test, a fuzz test or an example with output.
type Test struct {
	Package, Name string
	Tier          Tier
	Takes         time.Duration // only known for drills
	Alone         bool          // it is a drill that keeps the CPUs busy, or measures a published time
}

// listedPackage is the output of go list.
type listedPackage struct {
	ImportPath, Dir                    string
	GoFiles, TestGoFiles, XTestGoFiles []string
}

// Load returns the tests that some packages have on this platform, ordered by package.
func Load(patterns ...string) (all []Test, _ error) {
	list := exec.Command("go", append([]string{"list", "-find", "-json=ImportPath,Dir,GoFiles,TestGoFiles,XTestGoFiles"}, patterns...)...)
	list.Stderr = os.Stderr
	out, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	for packages := json.NewDecoder(bytes.NewReader(out)); packages.More(); {
		var p listedPackage
		if err := packages.Decode(&p); err != nil {
			return nil, err
		}
		tests, err := p.tests()
		if err != nil {
			return nil, err
		}
		all = append(all, tests...)
	}
	return all, nil
}

func (p listedPackage) tests() (tests []Test, _ error) {
	usual, err := p.defaultTier()
	if err != nil {
		return nil, err
	}
	for _, name := range slices.Concat(p.TestGoFiles, p.XTestGoFiles) {
		path := filepath.Join(p.Dir, name)
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		for _, declaration := range file.Decls {
			f, ok := declaration.(*ast.FuncDecl)
			if !ok || !isTest(file, f) {
				continue
			}
			test, err := readDirective(f.Doc)
			if err == nil && strings.HasSuffix(f.Name.Name, "Drill") != (test.Tier == Drill) {
				err = errors.New("a drill needs both a name that ends in Drill and a directive such as //tier:drill 4m")
			}
			if err != nil {
				return nil, fmt.Errorf("%s: %s: %w", path, f.Name, err)
			}
			test.Package, test.Name, test.Tier = p.ImportPath, f.Name.Name, cmp.Or(test.Tier, usual)
			tests = append(tests, test)
		}
	}
	return tests, nil
}

func (p listedPackage) defaultTier() (Tier, error) {
	for _, name := range p.GoFiles {
		path := filepath.Join(p.Dir, name)
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ParseComments|parser.PackageClauseOnly)
		if err != nil {
			return "", err
		}
		declared, err := readDirective(file.Doc)
		if declared.Tier == Long {
			return Long, nil
		}
		if declared.Tier != "" || err != nil {
			return "", fmt.Errorf("%s: the only tier of a package is //tier:long", path)
		}
	}
	return Basic, nil
}

func isTest(file *ast.File, f *ast.FuncDecl) bool {
	name := f.Name.Name
	if f.Recv != nil || name == "TestMain" {
		return false
	}
	if subject, isExample := strings.CutPrefix(name, "Example"); isExample {
		return slices.ContainsFunc(doc.Examples(file), func(e *doc.Example) bool { return e.Name == subject && (e.Output != "" || e.EmptyOutput) })
	}
	return strings.HasPrefix(name, "Test") || strings.HasPrefix(name, "Fuzz")
}

// readDirective returns what a comment declares of a test. Without a directive, the tier is "".
func readDirective(comment *ast.CommentGroup) (Test, error) {
	if comment == nil {
		return Test{}, nil
	}
	for _, line := range comment.List {
		text, isDirective := strings.CutPrefix(line.Text, "//tier:")
		if !isDirective {
			continue
		}
		if tier := Tier(text); tier == Basic || tier == Long {
			return Test{Tier: tier}, nil
		}
		if rest, isDrill := strings.CutPrefix(text, "drill "); isDrill {
			duration, alone := strings.CutSuffix(rest, " alone")
			takes, err := time.ParseDuration(duration)
			return Test{Tier: Drill, Takes: takes, Alone: alone}, err
		}
		return Test{}, fmt.Errorf("%q is not a tier; write basic, long, or drill and a duration", text)
	}
	return Test{}, nil
}
