package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/berthdev/berth/cmd/internal/tools/testlist"
)

// drillSource has drills that note each of their runs in a directory outside the repository. The two that share the
// machine wait for each other, so they pass only side by side.
const drillSource = `package p

import (
	"os"
	"testing"
	"time"
)

func exists(name string) bool {
	_, err := os.Stat(os.Getenv("NOTES") + "/" + name)
	return err == nil
}

func note(t *testing.T) {
	os.WriteFile(os.Getenv("NOTES")+"/"+t.Name()+os.Getenv("DRILL_SHARES_MACHINE"), nil, 0o600)
}

func meet(t *testing.T, other string) {
	note(t)
	for !exists(other) {
		<-time.After(10 * time.Millisecond)
	}
}

//tier:drill 2m
func TestLeftDrill(t *testing.T) { meet(t, "TestRightDrilltrue") }

//tier:drill 2m
func TestRightDrill(t *testing.T) { meet(t, "TestLeftDrilltrue") }

//tier:drill 9m alone
func TestBusyDrill(t *testing.T) {
	note(t)
	switch os.Getenv("BUSY") {
	case "fails":
		t.Error("a row is lost")
	case "skips":
		t.Skip()
	case "edits":
		os.WriteFile("edited.hcl", nil, 0o600)
	}
}
`

// enterRepository changes to a new repository that has committed some files.
func enterRepository(t *testing.T, files map[string]string) {
	t.Chdir(t.TempDir())
	for name, text := range files {
		write(t, name, text)
	}
	const commit = "git init -q && git add . && git -c user.name=dev -c user.email=dev@shop.example commit -qm start"
	if out, err := exec.Command("sh", "-c", commit).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}

func write(t *testing.T, name, text string) {
	os.MkdirAll(filepath.Dir(name), 0o700)
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestDrillsContinueWhereTheyStopped(t *testing.T) {
	enterRepository(t, map[string]string{"go.mod": "module p\ngo 1.26\n", "p_test.go": drillSource})
	drills, err := testlist.Load(".")
	if err != nil {
		t.Fatal(err)
	}
	passes := filepath.Join(t.TempDir(), "passes")
	write(t, passes, `{"drill": "cut off by a cra`)

	const busy, all = "TestBusyDrill", "TestBusyDrill TestLeftDrilltrue TestRightDrilltrue"
	for _, step := range []struct {
		name, busy string
		again      bool
		flags      []string
		runs       string
		prints     string
		fails      bool
	}{
		{name: "a trial is not recorded", flags: []string{"-test.v"}, runs: all},
		{name: "a failure does not stop the others", busy: "fails", runs: all, prints: "a row is lost", fails: true},
		{name: "a skip is no pass", busy: "skips", runs: busy, prints: "2 passed, 1 failed", fails: true},
		{name: "an edit during the run is no pass", busy: "edits", runs: busy, prints: "2 passed, 1 failed", fails: true},
		{name: "only the missing drill runs", runs: busy, prints: "IT HAS ALSO FAILED"},
		{name: "nothing is missing", prints: "3 passed, 0 failed"},
		{name: "a later failure replaces a pass", busy: "fails", again: true, runs: all, prints: "2 passed, 1 failed", fails: true},
	} {
		notes := t.TempDir()
		t.Setenv("NOTES", notes)
		t.Setenv("BUSY", step.busy)
		var out strings.Builder
		command := slices.Concat([]string{"go", "test", "-vet=off", "-count=1", "-timeout=3m", "-args"}, step.flags)
		r := &drillRun{command: command, again: step.again, record: record(passes), logs: t.TempDir(), out: &out}
		err := r.run(drills)
		os.Remove("edited.hcl")

		var runs []string
		entries, _ := os.ReadDir(notes)
		for _, entry := range entries {
			runs = append(runs, entry.Name())
		}
		if strings.Join(runs, " ") != step.runs || (err != nil) != step.fails || !strings.Contains(out.String(), step.prints) {
			t.Fatalf("%s: %q have run, and the error is %v:\n%s", step.name, runs, err, &out)
		}
	}
}

func TestWhichEditsKeepAPass(t *testing.T) {
	const releases = "cmd/internal/version/releases.txt"
	files := map[string]string{
		"p_test.go": "//go:build linux\n\npackage p\n\n// It waits.\n//\n//tier:drill 2m\nfunc TestADrill() { run(\"a // b\") }\n",
		"guide.md":  "Run this:\n\n```console exit=0\n$ berth apply\n```\n",
		"main.hcl":  "replicas = 2\n",
		releases:    "0.4.0-dev 7 -\n",
	}
	enterRepository(t, files)
	before, err := fingerprint()
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		file, from, to string
		keeps          bool
	}{
		{"p_test.go", "It waits.", "It waits\n// for a long time.", true},
		{"p_test.go", "2m", "5m", true},
		{"guide.md", "Run this:", "First,\nrun this:", true},
		{"new.md", "", "A new page.", true},
		{releases, "-dev", "", true},
		{"q/q_test.go", "", "package q", true},
		{"q/q_test.go", "", "package q\n\n//tier:drill 2m\nfunc TestBDrill() {}", false},
		{"q/q.go", "", "package q", false},
		{"helpers_test.go", "", "package p", false},
		{"p_test.go", "2m", "2m alone", false},
		{"p_test.go", "linux", "darwin", false},
		{"p_test.go", "a // b", "a // c", false},
		{"guide.md", "apply", "destroy", false},
		{"guide.md", "exit=0", "exit=1", false},
		{"main.hcl", "2", "3", false},
		{"untracked.hcl", "", "replicas = 1", false},
	} {
		write(t, c.file, strings.Replace(files[c.file], c.from, c.to, 1))
		if after, err := fingerprint(); err != nil || (after == before) != c.keeps {
			t.Errorf("%+v: the fingerprint %s has become %s: %v", c, before, after, err)
		}
		if original, tracked := files[c.file]; tracked {
			write(t, c.file, original)
		} else {
			os.Remove(c.file)
		}
	}
}
