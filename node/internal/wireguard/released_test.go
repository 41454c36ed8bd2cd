package wireguard

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// TestReleasedKey reads the key file of a node of format 4. A file that is not understood would be replaced without an
// error, and the node would be cut off until the masters have published its new key.
func TestReleasedKey(t *testing.T) {
	const archive = "../../../cmd/internal/e2e/released/testdata/2c9ac99f.tgz"
	dir := t.TempDir()
	if out, err := exec.Command("tar", "-xzf", archive, "-C", dir, "./node/network", "./objects.json").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	k, err := readKeys(filepath.Join(dir, "node/network/wireguard.json"))
	if err != nil {
		t.Fatal(err)
	}
	objects, err := os.ReadFile(filepath.Join(dir, "objects.json"))
	if err != nil {
		t.Fatal(err)
	}
	if public := publicOf(k.Newest); public == "" || !bytes.Contains(objects, []byte(public)) {
		t.Errorf("the file gives the public key %q, which the stored node has not published", public)
	}
}
