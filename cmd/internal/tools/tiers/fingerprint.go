package main

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"go/scanner"
	"go/token"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/berthdev/berth/cmd/internal/tools/manual"
)

// git runs in the top directory of a repository, which another user may own.
func git(args ...string) (string, error) {
	cmd := exec.Command("git", append([]string{"--git-dir=.git"}, args...)...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w", cmd, err)
	}
	return strings.TrimSpace(string(out)), nil
}

// fingerprint identifies everything in the working tree that can change the result of a drill, including uncommitted
// edits. It leaves out prose, the test files that no drill compiles, the declared durations of drills, and the list of
// releases. The commit that removes "-dev" from the version therefore keeps the passes that have justified it.
func fingerprint() (string, error) {
	list, err := git("ls-files", "-z", "--cached", "--others", "--exclude-standard")
	if err != nil {
		return "", err
	}
	names := strings.FieldsFunc(list, func(r rune) bool { return r == 0 })
	slices.Sort(names)
	if names, err = withoutOtherTests(names); err != nil {
		return "", err
	}
	all := sha256.New()
	for _, name := range names {
		var content strings.Builder
		err := writeSignificant(&content, name)
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // Git lists a deleted file until its deletion is staged.
			return "", err
		}
		if content.Len() > 0 {
			fmt.Fprintf(all, "%q %d %s", name, content.Len(), &content)
		}
	}
	return fmt.Sprintf("%.8x", all.Sum(nil)), nil
}

var drillDirective = regexp.MustCompile(`(?m)^//tier:drill `)

// withoutOtherTests removes the test files of the packages that have no drill. Go compiles them for no other package.
func withoutOtherTests(names []string) ([]string, error) {
	isTest := func(name string) bool { return strings.HasSuffix(name, "_test.go") }
	hasDrill := map[string]bool{}
	for _, name := range names {
		if !isTest(name) {
			continue
		}
		text, err := os.ReadFile(name)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		if drillDirective.Match(text) {
			hasDrill[path.Dir(name)] = true
		}
	}
	return slices.DeleteFunc(names, func(name string) bool { return isTest(name) && !hasDrill[path.Dir(name)] }), nil
}

// writeSignificant writes the part of a file that matters to drills.
func writeSignificant(w io.Writer, name string) error {
	isPicture := strings.HasPrefix(name, "docs/") && path.Ext(name) == ".png"
	if isPicture || name == "cmd/internal/version/releases.txt" {
		return nil
	}
	if path.Ext(name) == ".md" {
		return writeCodeBlocks(w, name)
	}
	info, err := os.Stat(name)
	if err != nil {
		return err
	}
	text, err := os.ReadFile(name)
	if err != nil {
		return err
	}
	if path.Ext(name) == ".go" {
		writeTokens(w, text)
		return nil
	}
	fmt.Fprintf(w, "executable=%t %s", info.Mode()&0o100 != 0, text)
	return nil
}

// writeCodeBlocks writes the code blocks of a page, because drills take their commands and files from them.
func writeCodeBlocks(w io.Writer, name string) error {
	blocks, err := manual.Read(name)
	for _, b := range blocks {
		fmt.Fprintf(w, "%q %q %q\n", b.Language, b.Options, b.Text)
	}
	return err
}

var declaredDuration = regexp.MustCompile(`^//tier:drill \S+`)

// writeTokens writes Go code without its comments, except for directives.
func writeTokens(w io.Writer, text []byte) {
	var s scanner.Scanner
	s.Init(token.NewFileSet().AddFile("", -1, len(text)), text, nil, scanner.ScanComments)
	for {
		_, kind, literal := s.Scan()
		switch {
		case kind == token.EOF:
			return
		case kind != token.COMMENT:
			fmt.Fprintln(w, kind, literal)
		case strings.HasPrefix(literal, "//go:"), strings.HasPrefix(literal, "//tier:"):
			fmt.Fprintln(w, declaredDuration.ReplaceAllString(literal, "drill"))
		}
	}
}
