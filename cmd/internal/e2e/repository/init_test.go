package repository

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/berthdev/berth/cmd/internal/e2e"
)

// TestWordcountExtendsInit checks that the example has every line that init writes, and at most 40 more.
func TestWordcountExtendsInit(t *testing.T) {
	example, fresh := filepath.Join(e2e.Root, "examples/wordcount"), t.TempDir()
	lines := func(dir, name string) []string {
		text, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		return slices.Collect(strings.Lines(string(text)))
	}
	os.WriteFile(filepath.Join(fresh, "Dockerfile"), []byte(strings.Join(lines(example, "Dockerfile"), "")), 0o600)
	r := e2e.Run(t.Context(), e2e.Env{"HOME": t.TempDir(), "BERTH_PIN_IMAGES": "off"}, "-C", fresh, "init", "--name", "wordcount", "--host", "wordcount.example", "--with", "postgresql", "--json")
	var written struct{ Files []string }
	if err := json.Unmarshal([]byte(r.Stdout), &written); err != nil || r.Code != 0 {
		t.Fatal(err, r.Output())
	}
	added := 0
	for _, name := range written.Files {
		missing := lines(fresh, name)
		for _, line := range lines(example, name) {
			if len(missing) > 0 && line == missing[0] {
				missing = missing[1:]
			} else {
				added++
			}
		}
		if len(missing) > 0 {
			t.Errorf("%s of the example lacks this line of init: %s", name, missing[0])
		}
	}
	files, _ := filepath.Glob(filepath.Join(example, "*.hcl"))
	for _, file := range files {
		if name := filepath.Base(file); !slices.Contains(written.Files, name) {
			added += len(lines(example, name))
		}
	}
	if added > 40 {
		t.Errorf("the example adds %d lines to what init writes, want at most 40", added)
	}
}
