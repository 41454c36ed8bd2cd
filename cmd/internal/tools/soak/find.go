package main

import (
	"errors"
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"
)

// seedSources are the functions that give a test its seeds.
var seedSources = []string{"rapid.Check", "rapid.MakeCheck", "seeds.Each", "seeds.Span"}

// find returns the random tests of all packages below a directory.
func find(root string) (tests []*test, err error) {
	err = filepath.WalkDir(root, func(dir string, d fs.DirEntry, err error) error {
		if err != nil || !d.IsDir() {
			return err
		}
		if dir != root && (d.Name() == "testdata" || strings.ContainsAny(d.Name()[:1], "._")) {
			return fs.SkipDir
		}
		uses, err := readUses(dir)
		if err != nil {
			return err
		}
		pkg, err := filepath.Rel(root, dir)
		for _, name := range slices.Sorted(maps.Keys(seeded(uses))) {
			if strings.HasPrefix(name, "Test") && name != "TestMain" {
				tests = append(tests, &test{dir: dir, pkg: "./" + filepath.ToSlash(pkg), name: name})
			}
		}
		return err
	})
	return tests, err
}

// readUses returns the names that each function of a package mentions. Methods are known by their
// names alone, with a dot in front.
func readUses(dir string) (map[string][]string, error) {
	if tests, _ := filepath.Glob(filepath.Join(dir, "*_test.go")); len(tests) == 0 {
		return nil, nil
	}
	p, err := build.ImportDir(dir, 0)
	if excluded := new(build.NoGoError); err != nil && !errors.As(err, &excluded) {
		return nil, err
	}
	uses := map[string][]string{}
	for _, name := range slices.Concat(p.GoFiles, p.TestGoFiles, p.XTestGoFiles) {
		file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		for _, d := range file.Decls {
			if f, ok := d.(*ast.FuncDecl); ok {
				key := f.Name.Name
				if f.Recv != nil {
					key = "." + key
				}
				uses[key] = append(uses[key], mentions(f)...)
			}
		}
	}
	return uses, nil
}

func mentions(f *ast.FuncDecl) (names []string) {
	ast.Inspect(f, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.Ident:
			names = append(names, n.Name)
		case *ast.SelectorExpr:
			names = append(names, "."+n.Sel.Name)
			if x, ok := n.X.(*ast.Ident); ok {
				names = append(names, x.Name+"."+n.Sel.Name)
			}
		}
		return true
	})
	return names
}

// seeded returns the names that lead to a source of seeds, directly or through other functions.
func seeded(uses map[string][]string) map[string]bool {
	users := map[string][]string{}
	for user, names := range uses {
		for _, name := range names {
			users[name] = append(users[name], user)
		}
	}
	found := map[string]bool{}
	for open := slices.Clone(seedSources); len(open) > 0; open = open[1:] {
		if !found[open[0]] {
			found[open[0]] = true
			open = append(open, users[open[0]]...)
		}
	}
	return found
}
