package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

const (
	answersFile     = "kubernetes.json"
	differencesFile = "differences.txt"
	coreFile        = "core.txt"
)

// expectations has the contents of the files that results are compared with.
type expectations struct {
	answers map[string]observations
	// known has the text that a note must contain for a difference, by case and key.
	known map[string]map[string]string
	// core names the cases of which minimumSame must have no difference.
	core []string
}

func readExpectations(dir string) (expectations, error) {
	answers, answersErr := os.ReadFile(filepath.Join(dir, answersFile))
	differences, differencesErr := os.ReadFile(filepath.Join(dir, differencesFile))
	core, coreErr := os.ReadFile(filepath.Join(dir, coreFile))
	e := expectations{known: map[string]map[string]string{}, core: strings.Fields(string(core))}
	if err := errors.Join(answersErr, differencesErr, coreErr); err != nil {
		return e, err
	}
	if err := json.Unmarshal(answers, &e.answers); err != nil {
		return e, fmt.Errorf("%s: %w", answersFile, err)
	}
	for i, line := range strings.Split(string(differences), "\n") {
		if err := e.addDifference(strings.Fields(line)); err != nil {
			return e, fmt.Errorf("%s:%d: %w", differencesFile, i+1, err)
		}
	}
	for _, name := range slices.Concat(e.core, slices.Sorted(maps.Keys(e.known))) {
		if _, err := os.Stat(filepath.Join(dir, manifestFile(name))); err != nil {
			return e, fmt.Errorf("%s or %s names an unknown case: %w", coreFile, differencesFile, err)
		}
	}
	return e, nil
}

func (e expectations) addDifference(words []string) error {
	if len(words) == 0 || strings.HasPrefix(words[0], "#") {
		return nil
	}
	if len(words) < 3 {
		return errors.New("a line needs a case, an observation and a text")
	}
	name, key := words[0], words[1]
	if e.known[name][key] != "" {
		return fmt.Errorf("%s of %s is listed twice", key, name)
	}
	if e.known[name] == nil {
		e.known[name] = map[string]string{}
	}
	e.known[name][key] = strings.Join(words[2:], " ")
	return nil
}

// record replaces the answers of the cases that have succeeded. The file has one line for each case.
func (e expectations) record(dir string, results []result) error {
	var errs []error
	for _, r := range results {
		switch {
		case len(r.Errors) > 0:
			errs = append(errs, fmt.Errorf("%s is not recorded: %s", r.Name, strings.Join(r.Errors, "\n")))
		case len(r.Seen) == 0:
			errs = append(errs, fmt.Errorf("%s is not recorded: its containers have reported nothing", r.Name))
		default:
			e.answers[r.Name] = r.Seen
		}
	}
	var lines []string
	for _, name := range slices.Sorted(maps.Keys(e.answers)) {
		seen, err := json.Marshal(e.answers[name])
		if err != nil {
			return err
		}
		lines = append(lines, fmt.Sprintf("%q: %s", name, seen))
	}
	text := "{\n" + strings.Join(lines, ",\n") + "\n}\n"
	return errors.Join(append(errs, os.WriteFile(filepath.Join(dir, answersFile), []byte(text), 0o644))...)
}
