package modules

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
)

func TestShippedModuleStaysPinned(t *testing.T) {
	dir := t.TempDir()
	first := fstest.MapFS{"db/main.hcl": {Data: []byte("first")}}
	second := fstest.MapFS{"db@1/main.hcl": {Data: []byte("first")}, "db/main.hcl": {Data: []byte("second")}}
	for _, step := range []struct {
		program fstest.MapFS
		mode    Mode
		want    string
	}{
		{first, Locked, "is not in .berth.lock.hcl"},
		{first, Init, "first"},
		{fstest.MapFS{"db/main.hcl": {}}, Locked, "has other files"},
		{second, Kept, "outdated first"},
		{second, Init, "outdated first"},
		{second, Upgrade, "second"},
		{first, Upgrade, "has only version 1"},
		{second, Locked, "second"},
	} {
		if err := os.RemoveAll(filepath.Join(dir, Directory)); err != nil { // as in a new clone
			t.Fatal(err)
		}
		got, store := "", New(t.Context(), dir, step.mode)
		store.Shipped, store.Outdated = step.program, func(string, int) { got = "outdated " }
		found, err := store.Find("berth:db")
		if err == nil {
			text, _ := os.ReadFile(filepath.Join(found.Dir, "main.hcl"))
			got += string(text)
			_, err = store.Save()
		}
		if got != step.want && (err == nil || !strings.Contains(err.Error(), step.want)) {
			t.Fatalf("got %q and the error %v, want %q", got, err, step.want)
		}
	}
}
