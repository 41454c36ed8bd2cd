package scaffold

import (
	"flag"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"testing"

	"golang.org/x/mod/sumdb/dirhash"
)

var update = flag.Bool("update", false, "record the hashes of the modules")

// TestShippedVersions notices the edit of a version that lock files may pin.
func TestShippedVersions(t *testing.T) {
	const record = "testdata/versions.txt"
	dirs, _ := fs.Glob(Shipped(), "*")
	var got strings.Builder
	for _, dir := range dirs {
		hash, err := dirhash.HashDir("modules/"+dir, "", dirhash.Hash1)
		if err != nil {
			t.Fatal(err)
		}
		if earlier, _ := fs.Glob(Shipped(), dir+"@*"); !strings.Contains(dir, "@") {
			dir = fmt.Sprint(dir, "@", len(earlier)+1)
		}
		fmt.Fprintln(&got, dir, hash)
	}
	if *update {
		if err := os.WriteFile(record, []byte(got.String()), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if want, _ := os.ReadFile(record); got.String() != string(want) {
		t.Errorf("The modules differ from %s. A released version must keep its hash; see CONTRIBUTING.md. Record others with -update.\n%s", record, &got)
	}
}
