package hcl

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestATypeHasLinkedFiles(t *testing.T) {
	top := t.TempDir()
	dir := filepath.Join(top, "type")
	for _, err := range []error{
		os.Mkdir(dir, 0o700), os.WriteFile(filepath.Join(top, "common.hcl"), []byte("# common"), 0o600),
		os.Symlink("../common.hcl", filepath.Join(dir, "linked.hcl")), os.Symlink("type", filepath.Join(top, "alias")),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, from := range []string{dir, filepath.Join(top, "alias")} {
		if files, err := readType(from, nil); err != nil || string(files["linked.hcl"]) != "# common" {
			t.Errorf("%s has %q: %v", from, files, err)
		}
	}
	if err := os.Symlink("..", filepath.Join(dir, "up")); err != nil {
		t.Fatal(err)
	}
	if _, err := readType(dir, nil); err == nil || !strings.Contains(err.Error(), "symbolic link to a directory") {
		t.Errorf("a linked directory: %v", err)
	}
}
