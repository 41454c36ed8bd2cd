package sqlitefiles

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestFind(t *testing.T) {
	root, outside := t.TempDir(), t.TempDir()
	start := time.Now()
	before, after := start.Add(-time.Hour), start.Add(time.Hour)
	check := func(errs ...error) {
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	write := func(file, content string, modified time.Time) {
		check(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(content), 0o600), os.Chtimes(file, modified, modified))
	}
	database := header + strings.Repeat("\x00", smallestPage-len(header))
	write(root+"/z/deep/no-extension", database, after)
	write(root+"/logged.db", database, before)
	write(root+"/logged.db-wal", "commit", after)
	write(root+"/only-read.db", database, before)
	write(root+"/only-read.db-wal", "", after)
	write(root+"/other.db", strings.Repeat("x", smallestPage), after)
	write(outside+"/node.db", database, after)
	check(os.Symlink(outside, root+"/directory"), os.Symlink(outside+"/node.db", root+"/link.db"), unix.Mkfifo(root+"/pipe.db", 0o600))
	fill := func(dir string) {
		check(os.Mkdir(dir, 0o700))
		for i := range mostPerDirectory + 1 {
			check(os.Link(root+"/only-read.db", fmt.Sprint(dir, "/", i)))
		}
	}
	expect := func(want ...string) {
		t.Helper()
		if got, err := Find(root, start); err != nil || !slices.Equal(got, want) {
			t.Errorf("got %q and %v, want %q", got, err, want)
		}
	}
	fill(root + "/cache")
	expect("/logged.db", "/z/deep/no-extension")

	for i := range mostEntries/mostPerDirectory - 1 {
		fill(fmt.Sprint(root, "/cache", i))
	}
	expect("/logged.db")
}
