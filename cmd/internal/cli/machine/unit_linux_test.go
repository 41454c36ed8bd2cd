package machine

import (
	"os"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

func TestProxyIsCopiedToTheService(t *testing.T) {
	env := map[string]string{"https_proxy": `http://user:a"b\c@127.0.0.1:3128`, "NO_PROXY": "a.test,\nFLAGS=b"}
	want := `HTTPS_PROXY="http://user:a\"b\\c@127.0.0.1:3128"` + "\n" + `NO_PROXY="a.test,FLAGS=b"` + "\n"
	if got := proxySettings(func(name string) string { return env[name] }); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestOnlyTheAdvertisedAddressChanges(t *testing.T) {
	u := unit{role: object.RoleNode, settings: t.TempDir()}
	if err := os.WriteFile(u.file(), []byte("FLAGS=\"--cpu=1 --advertise auto\"\nNO_PROXY=a\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for i, host := range []string{"192.0.2.1", "192.0.2.1", "", "a b"} {
		if changed, err := u.setAdvertised(host); changed != (i == 0) || (err != nil) != (i == 3) {
			t.Errorf("%q: %v, %v", host, changed, err)
		}
	}
	if text, _ := os.ReadFile(u.file()); string(text) != "FLAGS=\"--cpu=1 --advertise=192.0.2.1\"\nNO_PROXY=a\n" {
		t.Errorf("the file is: %s", text)
	}
}

func TestFlagsWrittenByHandAreKept(t *testing.T) {
	for _, value := range []string{"--name a --cpu=1", "'--name=a\n --cpu=1'", "--name=a \\\n --cpu=1", "\"--name=a \\\n --cpu=1\""} {
		u := unit{role: object.RoleNode, settings: t.TempDir()}
		os.WriteFile(u.file(), []byte("#FLAGS=old\nFLAGS="+value+"\nNO_PROXY=a\n"), 0o600)
		if err := u.setFlags(u.flags()); err != nil {
			t.Fatal(err)
		}
		if text, _ := os.ReadFile(u.file()); string(text) != "#FLAGS=old\nNO_PROXY=a\nFLAGS=--name=a --cpu=1\n" {
			t.Errorf("%q becomes %q", value, text)
		}
	}
}

func TestOnlyUneditedUnitsAreRecognized(t *testing.T) {
	for _, role := range machineRoles {
		packaged, _ := unitFiles.ReadFile("units/berth-" + string(role) + ".service")
		text := strings.ReplaceAll(string(packaged), "/usr/bin/berth", "/opt/berth")
		if !isUnedited([]byte(text)) {
			t.Errorf("the unit of the %s has changed: add its SHA-256 to unitSums", role)
		}
		if isUnedited([]byte(strings.ReplaceAll(text, "$FLAGS", "--data=/srv $FLAGS"))) {
			t.Errorf("an edited unit of the %s would be replaced", role)
		}
	}
}
