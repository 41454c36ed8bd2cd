package machine

import "testing"

func TestProxyIsCopiedToTheService(t *testing.T) {
	env := map[string]string{"https_proxy": `http://user:a"b\c@127.0.0.1:3128`, "NO_PROXY": "a.test,\nFLAGS=b"}
	want := `HTTPS_PROXY="http://user:a\"b\\c@127.0.0.1:3128"` + "\n" + `NO_PROXY="a.test,FLAGS=b"` + "\n"
	if got := proxySettings(func(name string) string { return env[name] }); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
