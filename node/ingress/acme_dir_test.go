package ingress

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

func TestUnreadableAccountKeyIsNotReplaced(t *testing.T) {
	dir := t.TempDir()
	_, err := acmeDir(dir).accountKey(object.ACME{})
	files, _ := filepath.Glob(filepath.Join(dir, "acme/acme/users/*/*.key"))
	if err != nil || len(files) != 1 {
		t.Fatal(files, err)
	}
	if err := errors.Join(os.Remove(files[0]), os.Symlink(files[0], files[0])); err != nil { // not even root can read a loop
		t.Fatal(err)
	}
	if _, err := acmeDir(dir).accountKey(object.ACME{}); err == nil {
		t.Error("the account has got a new key")
	}
}
