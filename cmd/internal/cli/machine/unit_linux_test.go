package machine

import (
	"os"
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
