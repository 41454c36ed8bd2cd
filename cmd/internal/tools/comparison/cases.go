package main

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
)

// testCase is a manifest with the steps that exercise it.
type testCase struct {
	Name, Text string
	Steps      []step
}

// step has the form "VERB [ARGUMENT] [NUMBER]". The default number is 1.
type step struct {
	Verb, Argument string
	Number         int
}

var (
	stepsLine    = regexp.MustCompile(`(?m)^# steps: (.*)$`)
	validStep    = regexp.MustCompile(`^(apply( fails)?|update( fails)?|delete|kill \S+|sleep \d+|until \S+( \d+)?)$`)
	stepParts    = regexp.MustCompile(`^(\w+)(?: (\S+))??(?: (\d+))?$`)
	alternatives = regexp.MustCompile(`<<(.*?)\|(.*?)>>`)
	shortKey     = regexp.MustCompile(`\b(say|idle) \.`)
)

// readCases returns the cases whose names match a regular expression.
func readCases(dir, only string) ([]testCase, error) {
	selection, err := regexp.Compile(only)
	if err != nil {
		return nil, err
	}
	paths, err := filepath.Glob(filepath.Join(dir, "cases", "*.yaml"))
	if err != nil {
		return nil, err
	}
	var cases []testCase
	for _, path := range paths {
		name := strings.TrimSuffix(filepath.Base(path), ".yaml")
		if !selection.MatchString(name) {
			continue
		}
		text, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		steps, err := parseSteps(string(text))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		cases = append(cases, testCase{name, string(text), steps})
	}
	if len(cases) == 0 {
		return nil, fmt.Errorf("no case in %s matches %q", dir, only)
	}
	return cases, nil
}

func parseSteps(manifest string) ([]step, error) {
	line := stepsLine.FindStringSubmatch(manifest)
	if line == nil {
		return nil, fmt.Errorf("no line begins with %q", "# steps: ")
	}
	var steps []step
	for text := range strings.SplitSeq(line[1], "; ") {
		if !validStep.MatchString(text) {
			return nil, fmt.Errorf("%q is not a step", text)
		}
		parts := stepParts.FindStringSubmatch(text)
		number, err := strconv.Atoi(cmp.Or(parts[3], "1"))
		if err != nil {
			return nil, err
		}
		steps = append(steps, step{parts[1], parts[2], number})
	}
	return steps, nil
}

// manifest returns version 1 or 2 of the case, in which each key begins with the name of the case.
func (c testCase) manifest(version int) string {
	text := alternatives.ReplaceAllString(c.Text, "$"+strconv.Itoa(version))
	return shortKey.ReplaceAllString(text, "$1 "+c.Name+".")
}
