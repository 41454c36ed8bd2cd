package volume

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

func TestTreesAreReplacedAroundMounts(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("writing a read-only file in place needs root")
	}
	v, vols := open(t), []object.Volume{{Name: "c", ConfigMap: "x"}}
	paths, err := v.Prepare("p", vols, map[string]map[string]string{"c": {
		"becomes dir": "1", "becomes file/x": "1", "gone/deep/x": "1", "mounted/old": "1", "sub/é @+.conf": "1", "covered": "1", underWay: "1",
	}})
	if err != nil {
		t.Fatal(err)
	}
	dir := paths["c"]
	if err := os.MkdirAll(filepath.Join(dir, "mount/point"), 0o755); err != nil {
		t.Fatal(err)
	}
	held, inodes := []string{"mounted", "sub/é @+.conf", "covered", "mount/point"}, map[string]fs.FileInfo{}
	for _, name := range held {
		f, err := os.Open(filepath.Join(dir, name)) // so that its inode is not used again
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		inodes[name], _ = f.Stat()
	}
	want := map[string]string{"becomes dir/x": "2", "becomes file": "2", "mounted/new": "2", "sub/é @+.conf": "2", underWay: "2"}
	if err := v.Replace("p", vols, map[string]map[string]string{"c": want}, map[string][]string{"c": held}); err != nil {
		t.Fatal(err)
	}
	got := map[string]string{}
	err = fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			b, _ := os.ReadFile(filepath.Join(dir, name))
			got[name] = string(b)
		} else if name == "gone" {
			t.Error("a directory without keys is left")
		}
		return err
	})
	if want["covered"] = ""; err != nil || !maps.Equal(got, want) {
		t.Errorf("%q, %v; want %q", got, err, want)
	}
	for name, was := range inodes {
		if is, err := os.Stat(filepath.Join(dir, name)); err != nil || !os.SameFile(was, is) {
			t.Errorf("%s was replaced: %v", name, err)
		}
	}
}
