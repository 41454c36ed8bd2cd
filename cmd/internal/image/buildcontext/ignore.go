package buildcontext

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/moby/patternmatcher"
	"github.com/moby/patternmatcher/ignorefile"

	"github.com/berthdev/berth/cluster/textfile"
)

// ignoreRules are the patterns of an ignore file. The last one that matches a path or one of its parents decides.
// They are not safe for concurrent use.
type ignoreRules struct {
	file  string // for messages; it may not exist
	text  string
	rules []rule
	index ruleIndex
}

type rule struct {
	negated  bool // it begins with !
	segments []string
	matcher  *patternmatcher.PatternMatcher // without the !
}

// noRule is the result of decide if no rule matches.
const noRule = -1

// IgnoreFile returns the path of a build's ignore file, or "" if it has none, and a test for the paths that it excludes.
func IgnoreFile(dir, dockerfile string) (file string, excludes func(name string) bool, _ error) {
	x, err := readIgnoreFile(dir, dockerfile)
	if err != nil {
		return "", nil, err
	}
	if _, err := os.Lstat(x.file); err == nil {
		file = x.file
	}
	return file, x.excludesPath, nil
}

// Excludes returns the same test for valid patterns.
func Excludes(patterns []string) func(name string) bool {
	var x ignoreRules
	for _, pattern := range patterns {
		r, _ := newRule(pattern)
		x.rules = append(x.rules, r)
	}
	x.index = newRuleIndex(x.rules)
	return x.excludesPath
}

func (x *ignoreRules) excludesPath(name string) bool {
	decided, parent := noRule, ""
	for segment := range strings.SplitSeq(name, "/") {
		parent = path.Join(parent, segment)
		decided = x.decide(parent, decided)
	}
	return x.excludes(decided)
}

// readIgnoreFile reads the first ignore file that exists.
func readIgnoreFile(dir, dockerfile string) (*ignoreRules, error) {
	standard := filepath.Join(dir, ".dockerignore")
	for _, file := range []string{dockerfile + ".dockerignore", standard, filepath.Join(dir, ".containerignore")} {
		rules, err := parseIgnoreFile(file)
		if err == nil {
			return rules, nil
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return nil, refusal("An ignore file has one pattern on each line, such as node_modules or **/*.log.", "cannot read %s: %v", file, cause(err))
		}
	}
	return &ignoreRules{file: standard}, nil
}

func parseIgnoreFile(file string) (*ignoreRules, error) {
	text, err := ReadText(file)
	if err != nil {
		return nil, err
	}
	if text, err = textfile.Plain(text); err != nil {
		return nil, err
	}
	patterns, err := ignorefile.ReadAll(bytes.NewReader(bytes.ReplaceAll(text, []byte("\r"), []byte("\n"))))
	if err != nil {
		return nil, err
	}
	out := &ignoreRules{file: file, text: string(text)}
	for _, pattern := range patterns {
		r, err := newRule(pattern)
		if err != nil {
			return nil, fmt.Errorf("%.100q is not a valid pattern", pattern)
		}
		out.rules = append(out.rules, r)
	}
	out.index = newRuleIndex(out.rules)
	return out, nil
}

func newRule(pattern string) (rule, error) {
	pattern, negated := strings.CutPrefix(pattern, "!")
	matcher, err := patternmatcher.New([]string{pattern})
	if err != nil {
		return rule{}, err
	}
	_, err = matcher.MatchesOrParentMatches("file") // the first match compiles the pattern
	return rule{negated: negated, segments: strings.Split(pattern, "/"), matcher: matcher}, err
}

// matches reports whether the rule matches a path. If it matches only a parent, the result may be either.
func (r rule) matches(name string) bool {
	if !segmentMayMatch(r.segments[len(r.segments)-1], path.Base(name)) { // much faster than the matcher
		return false
	}
	matches, _ := r.matcher.MatchesOrParentMatches(name) // newRule has seen any error
	return matches
}

func segmentMayMatch(segment, name string) bool {
	matches, err := path.Match(segment, name)
	return matches || err != nil || strings.Contains(segment, "**")
}

// mayMatchBelow reports whether the rule can match a path in a directory.
func (r rule) mayMatchBelow(dir string) bool {
	for i, name := range strings.Split(dir, "/") {
		if strings.Contains(r.segments[i], "**") {
			return true
		}
		if i == len(r.segments)-1 || !segmentMayMatch(r.segments[i], name) {
			return false
		}
	}
	return true
}

// decide returns the index of the rule that decides about a path, given the one for its directory.
func (x *ignoreRules) decide(name string, inherited int) int {
	decided := inherited
	for _, i := range x.index.candidates(name) {
		if i > decided && x.rules[i].matches(name) {
			decided = i
		}
	}
	return decided
}

func (x *ignoreRules) excludes(decided int) bool {
	return decided != noRule && !x.rules[decided].negated
}

// mayIncludeBelow reports whether a later rule can bring back a part of an excluded directory.
func (x *ignoreRules) mayIncludeBelow(dir string, decided int) bool {
	return slices.ContainsFunc(x.index.negatedBelow(dir), func(i int) bool { return i > decided && x.rules[i].mayMatchBelow(dir) })
}

// names reports whether a ! line asks for a file that Berth leaves out by default. Broad lines such as !src and
// !*.json do not, because their authors did not mean to ship variables.
func (x *ignoreRules) names(name string) bool {
	return slices.ContainsFunc(x.index.candidates(name), func(i int) bool {
		r := x.rules[i]
		last := r.segments[len(r.segments)-1]
		specific := last == path.Base(name) || strings.Contains(last, ".hcl")
		return r.negated && specific && r.matches(name)
	})
}

// within returns the rules for the contents of a directory such as .git. They exclude everything, and keep only
// the ! lines that spell out the directory's name.
func (x *ignoreRules) within(base string) *ignoreRules {
	everything, _ := newRule("**") // the pattern is valid
	out := &ignoreRules{file: x.file, rules: []rule{everything}}
	for _, r := range x.rules {
		if !r.negated || slices.Contains(r.segments, base) {
			out.rules = append(out.rules, r)
		}
	}
	out.index = newRuleIndex(out.rules)
	return out
}
