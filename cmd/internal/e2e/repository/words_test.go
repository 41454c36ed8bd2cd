package repository

import (
	"fmt"
	"go/scanner"
	"go/token"
	"io/fs"
	"iter"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"unicode"

	"github.com/berthdev/berth/cmd/internal/e2e"
)

// privateWords are words and phrases that comments and messages must not use, with the words of the
// field. CONTRIBUTING.md has all of them; these are the ones that a test can recognize.
var privateWords = func() map[string]string {
	words := map[string]string{}
	for instead, list := range map[string][]string{
		"no client, another process, the caller": {"nobody", "somebody", "anybody", "whoever"},
		"again, a new one":                       {"anew"},
		"report, return, record, say":            {"tell", "tells", "told"},
		"current, committed, applied":            {"in force"},
		"forecast, simulate":                     {"twin", "twins", "rehearse", "rehearses", "rehearsed", "rehearsal", "rehearsals"},
		"evaluate, check, decide":                {"judge", "judges", "judged", "judgement"},
		"healthy, complete, unchanged":           {"settled"},
		"the master, the user; it, they":         {"he", "his", "him"},
	} {
		for _, word := range list {
			words[word] = instead
		}
	}
	return words
}()

// privateWordsLeft are the private words that old code still has, by directory. The numbers only
// fall: who removes some lowers the number, and a directory without any leaves the table.
var privateWordsLeft = map[string]int{
	"cluster/object":   5,
	"cluster/state":    1,
	"cluster/textfile": 2,
	"cmd/internal":     10,
	"hcl":              12,
	"hcl/internal":     1,
	"hcl/lsp":          1,
	"hcl/modules":      2,
	"hcl/policy":       4,
	"node/agent":       10,
	"node/dns":         6,
	"node/ingress":     8,
	"node/network":     2,
	"node/probe":       1,
	"node/proxy":       19,
	"node/runtime":     3,
}

func TestWordsOfTheField(t *testing.T) {
	found := map[string][]string{} // by directory
	files := 0
	err := filepath.WalkDir(e2e.Root, func(path string, d fs.DirEntry, err error) error {
		name := d.Name()
		switch {
		case err != nil:
			return err
		case d.IsDir() && (name == "testdata" || name == "node_modules" || strings.HasPrefix(name, ".") && name != ".."):
			return filepath.SkipDir
		case d.IsDir() || filepath.Ext(name) != ".go" || name == "words_test.go":
			return nil
		}
		src, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		files++
		path, err = filepath.Rel(e2e.Root, path)
		if err != nil {
			return err
		}
		parts := strings.Split(filepath.ToSlash(filepath.Dir(path)), "/")
		dir := strings.Join(parts[:min(2, len(parts))], "/")
		found[dir] = append(found[dir], privateWordsIn(path, src)...)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if files < 500 {
		t.Fatalf("found %d Go files only: has the place of this test changed?", files)
	}
	for dir := range privateWordsLeft {
		found[dir] = slices.Clip(found[dir]) // directories without any are compared, too
	}
	for _, dir := range slices.Sorted(maps.Keys(found)) {
		switch have, left := found[dir], privateWordsLeft[dir]; {
		case len(have) > left:
			t.Errorf("%s has %d private words, allowed are %d. Use the field's words (CONTRIBUTING.md):\n%s", dir, len(have), left, strings.Join(have, "\n"))
		case len(have) < left:
			t.Errorf("%s has %d private words left, allowed are %d: lower the number in privateWordsLeft", dir, len(have), left)
		}
	}
}

// privateWordsIn returns the private words in the comments and messages of a Go file, each with its
// place and the words to use. It skips generated files, and texts without a space: they are names.
func privateWordsIn(path string, src []byte) []string {
	var out []string
	fset := token.NewFileSet()
	file := fset.AddFile(path, -1, len(src))
	var s scanner.Scanner
	s.Init(file, src, nil, scanner.ScanComments)
	for {
		pos, tok, lit := s.Scan()
		text := lit
		switch tok {
		case token.EOF:
			return out
		case token.COMMENT:
			if strings.HasPrefix(lit, "// Code generated ") && strings.HasSuffix(lit, " DO NOT EDIT.") {
				return nil
			}
		case token.STRING:
			value, err := strconv.Unquote(lit)
			if err != nil {
				continue
			}
			text = messageOf(value)
		default:
			continue
		}
		line, before := file.Line(pos), ""
		for word, newlines := range wordsOf(text) {
			if text == lit { // a comment may have several lines
				line += newlines
			}
			for _, phrase := range []string{word, before + " " + word} {
				if instead, private := privateWords[strings.ToLower(phrase)]; private {
					out = append(out, fmt.Sprintf("%s:%d: %q; write: %s", path, line, phrase, instead))
				}
			}
			before = word
		}
	}
}

// wordsOf yields the words of a text, each with the number of line ends before it.
func wordsOf(text string) iter.Seq2[string, int] {
	return func(yield func(string, int) bool) {
		start, newlines := -1, 0
		for i, r := range text + " " {
			if unicode.IsLetter(r) || unicode.IsDigit(r) || r == '_' {
				if start < 0 {
					start = i
				}
				continue
			}
			if start >= 0 {
				if !yield(text[start:i], newlines) {
					return
				}
				start, newlines = -1, 0
			}
			if r == '\n' {
				newlines++
			}
		}
	}
}

var structTag = regexp.MustCompile(`^[a-z_]+:"`)

// messageOf returns what people read of a string: the descriptions in a struct tag, nothing of a
// name, everything of other texts.
func messageOf(value string) string {
	switch {
	case structTag.MatchString(value):
		tag := reflect.StructTag(value)
		return tag.Get("doc") + "\n" + tag.Get("help")
	case !strings.Contains(value, " "):
		return ""
	}
	return value
}

func TestWordsGuardSeesWords(t *testing.T) {
	const src = "package x\n" +
		"// f tells who asked.\n" +
		"func f() { errors.New(\"nobody leads\"); get(\"told\") } // whoever calls it\n" +
		"type t struct {\n" +
		"	Told string `json:\"told\" doc:\"What is in force.\"`\n" +
		"}\n" +
		"/* several\nlines, anew */\n"
	var places []string
	for _, hit := range privateWordsIn("x.go", []byte(src)) {
		place, _, _ := strings.Cut(hit, ";")
		places = append(places, place)
	}
	want := []string{`x.go:2: "tells"`, `x.go:3: "nobody"`, `x.go:3: "whoever"`, `x.go:5: "in force"`, `x.go:8: "anew"`}
	if !slices.Equal(places, want) {
		t.Errorf("found %q, want %q", places, want)
	}
	if hits := privateWordsIn("y.go", []byte("// Code generated by x. DO NOT EDIT.\n\npackage y\n\n// nobody edits it\n")); len(hits) > 0 {
		t.Errorf("found words in a generated file: %q", hits)
	}
}
