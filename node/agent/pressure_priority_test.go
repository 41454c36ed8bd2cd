package agent

import "testing"

func TestUnapprovedPrioritiesProtectOnlyWithinTheirNamespace(t *testing.T) {
	got := firstToEvict([]claim{
		{namespace: "production", priority: 10, used: 3},
		{namespace: "preview", unapproved: 12, used: 2},
		{namespace: "preview", unapproved: 11, used: 1},
	})
	if got.used != 1 {
		t.Errorf("the first to be evicted is %+v", got)
	}
}
