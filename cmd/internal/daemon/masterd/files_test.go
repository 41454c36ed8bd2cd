package masterd

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/cluster/seal"
)

// A master whose certificate is lost issues itself another one of the same authority; for
// what it cannot make itself the error says where to find it.
func TestLostFilesOfAMaster(t *testing.T) {
	data := t.TempDir()
	c := &Config{Name: "m1", Data: data, Advertise: "127.0.0.1", Listen: "127.0.0.1:7400"}
	files := pki.Files{Dir: filepath.Join(data, "pki")}
	if err := c.Found(); err != nil {
		t.Fatal(err)
	}
	var before, after masterFiles
	if err := before.read(data, files); err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(filepath.Join(files.Dir, "tls.pem")); err != nil {
		t.Fatal(err)
	}
	if err := c.reissue(files); err != nil {
		t.Fatal(err)
	}
	if err := after.read(data, files); err != nil || after.identity.CAHash() != before.identity.CAHash() {
		t.Errorf("the new certificate: %v", err)
	}
	if err := after.identity.VerifyHostname(object.MastersHost); err != nil {
		t.Error(err)
	}

	// One that an earlier release issued gets the name that all masters have.
	chain, key, err := issue(after.ca, "m1", "master", "127.0.0.1")
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(files.SaveIdentity(chain, key), after.read(data, files)); err != nil {
		t.Fatal(err)
	}
	old := after.identity.Serial()
	for range 2 {
		if err := after.completeCertificate(files, c.addresses()); err != nil {
			t.Fatal(err)
		}
		stored, err := files.Identity()
		if err != nil || after.identity.Serial() == old || stored.Serial() != after.identity.Serial() || stored.VerifyHostname(object.MastersHost) != nil || stored.VerifyHostname("127.0.0.1") != nil {
			t.Errorf("%v, serial number %s, in use %s, before %s", err, stored.Serial(), after.identity.Serial(), old)
		}
	}
	for name, hint := range map[string]string{"pki/tls.pem": "Delete ", "pki/ca.key": "from another master", "pki/ca.crt": "from another master", "keys/keyring.json": "from another master"} {
		path := filepath.Join(data, name)
		kept, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		var m masterFiles
		var e *object.Error
		if err := m.read(data, files); !errors.As(err, &e) || !strings.Contains(e.Hint, hint) {
			t.Errorf("%s is empty: %#v", name, err)
		}
		if err := os.WriteFile(path, kept, 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

func TestIncompleteCAIsNotReplaced(t *testing.T) {
	c := &Config{Name: "m1", Data: t.TempDir(), Advertise: "127.0.0.1", Listen: "127.0.0.1:7400"}
	key := filepath.Join(c.files().Dir, "ca.key")
	if err := errors.Join(os.Mkdir(c.files().Dir, 0o700), os.WriteFile(key, []byte("the only copy"), 0o600)); err != nil {
		t.Fatal(err)
	}
	err := c.Found()
	if text, _ := os.ReadFile(key); err == nil || string(text) != "the only copy" {
		t.Errorf("a new cluster has replaced the key; the error is %v", err)
	}
}

func TestUnreadableCredentialsAreNotAbsent(t *testing.T) {
	c := &Config{Name: "m1", Data: t.TempDir(), Advertise: "127.0.0.1", Listen: "127.0.0.1:7400"}
	if err := c.Found(); err != nil {
		t.Fatal(err)
	}
	keys := filepath.Join(c.Data, "keys")
	files, _ := filepath.Glob(filepath.Join(keys, "*"))
	for _, file := range append(files, filepath.Join(c.files().Dir, "tls.pem")) {
		if err := errors.Join(os.Remove(file), os.Symlink(file, file)); err != nil { // not even root can read a loop
			t.Fatal(err)
		}
	}
	if !c.files().Joined() {
		t.Error("the machine counts as a new one")
	}
	if _, err := seal.Generate(keys); err == nil {
		t.Error("the keyring was replaced")
	}
}
