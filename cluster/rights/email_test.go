package rights

import (
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

func TestEmailAddressesMatchInAnyCase(t *testing.T) {
	grants := NewGrants([]*object.Grant{{Spec: object.GrantSpec{To: []string{"login/corp/staff@kim@Corp.example", "login/ci/jobs@kim"}}}})
	for name, want := range map[string]int{
		"login/corp/staff@Kim@corp.example":      1,
		"login/corp/staff@\u212aim@corp.example": 0, // the Kelvin sign
		"login/ci/jobs@Kim":                      0, // no address
	} {
		if got := len(grants.Of(name)); got != want {
			t.Errorf("%s has %d grants, want %d", name, got, want)
		}
	}
}
