package machines

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
)

// A master with a node is to be founded on a, and b and c are to join as nodes.
func TestObstacles(t *testing.T) {
	behindRouters := func(p Path) bool { return p.To != "a" }
	for name, c := range map[string]struct {
		mode      string
		isBlocked func(Path) bool
		want      string
	}{
		"nodes at home with WireGuard": {"wireguard", behindRouters, ""},
		"nodes at home with VXLAN":     {"vxlan", func(p Path) bool { return p.To == "c" }, "a>c:7410 a>c:8472 b>c:7410 b>c:8472"},
		"a node without UDP":           {"wireguard", func(p Path) bool { return p.UDP && (p.From == "c" || p.To != "a") }, "a>c:51871 b>c:51871 c>a:51871 c>b:51871"},
		"a closed master":              {"wireguard", func(p Path) bool { return !p.UDP }, "b>a:7400 c>a:7400"},
	} {
		w := newWorld(t, "a", "b", "c")
		w.setVersion("0.3.0")
		w.block("b").Roles, w.block("c").Roles = nodeRole, nodeRole
		w.config.APIFrom, w.config.Founding = []netip.Prefix{}, map[string]string{"network-mode": c.mode}
		steps := Make(w.input(Options{})).Steps
		test := steps[slices.IndexFunc(steps, func(s Step) bool { return s.Kind == StepCreate })-1]
		var got []string
		for _, p := range Obstacles(test.Paths, c.isBlocked) {
			got = append(got, fmt.Sprintf("%s>%s:%d", p.From, p.To, p.Port))
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: got %v, want %s", name, got, c.want)
		}
	}
}
