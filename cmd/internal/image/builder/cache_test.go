package builder

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestCacheKeepsTheLastExportOfEachImage(t *testing.T) {
	dir := t.TempDir()
	t.Setenv(cacheVariable, dir)
	b := &Builder{program: "true", buildx: true}
	for _, build := range []struct {
		image, layer string
		imports      bool
	}{{"web", "old", false}, {"worker", "kept", false}, {"web", "kept", true}} {
		cache, err := b.openCache(t.Context(), build.image, "linux/amd64")
		if err != nil || slices.Contains(cache.flags(), "--cache-from") != build.imports {
			t.Fatalf("%+v: %q, %v", build, cache.flags(), err)
		}
		os.MkdirAll(filepath.Join(cache.next(), build.layer), 0o755)
		if err := cache.keep(); err != nil {
			t.Fatal(err)
		}
	}
	all, _ := filepath.Glob(dir + "/*/*")
	kept, _ := filepath.Glob(dir + "/*/kept")
	if len(all) != 2 || len(kept) != 2 {
		t.Errorf("the directory has %q", all)
	}
}
