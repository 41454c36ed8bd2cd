package api_test

import (
	"net/http"
	"testing"
)

func TestTunnelIsOnlyForItsNode(t *testing.T) {
	w := newWorld(t, "m1")
	for _, x := range []struct {
		name, role string
		want       int
	}{{"n2", "node", http.StatusForbidden}, {"n1", "admin", http.StatusForbidden}, {"n1", "node", http.StatusBadRequest}} {
		if code, b, _ := w.raw(w.identity(x.name, x.role), w.addrs[0], "GET", "/v1/nodes/n1/tunnel", nil); code != x.want {
			t.Errorf("%s %s, without an upgrade: %d %s", x.role, x.name, code, b)
		}
	}
}
