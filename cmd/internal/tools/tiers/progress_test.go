package main

import (
	"os"
	"strings"
	"testing"
)

func TestFailuresAreShown(t *testing.T) {
	t.Chdir(t.TempDir())
	os.WriteFile("go.mod", []byte("module p\ngo 1.26\n"), 0o600)
	const quiet = "package p\nimport \"testing\"\nfunc TestQuiet(t *testing.T) { t.Log(\"noise\") }\n"
	for body, want := range map[string]string{
		``:                                 "PASS p (",
		`t.Error("wrong sum")`:             "wrong sum",
		`go panic("elsewhere"); select {}`: "panic: elsewhere",
		`typo()`:                           "undefined: typo",
	} {
		os.WriteFile("p_test.go", []byte(quiet+"func TestA(t *testing.T) { "+body+" }"), 0o600)
		var events, shown strings.Builder
		err := execute([]string{"go", "test", "-vet=off"}, []string{"."}, nil, &events, &progress{out: &shown})
		if (err == nil) != (body == "") || !strings.Contains(events.String(), `"Package":"p"`) {
			t.Errorf("%q ends with %v, and has the events:\n%s", body, err, &events)
		}
		if !strings.Contains(shown.String(), want) || strings.Contains(shown.String(), "noise") {
			t.Errorf("%q shows:\n%s", body, &shown)
		}
	}
}
