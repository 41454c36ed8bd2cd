package rights_test

import (
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/rights"
	"github.com/berthdev/berth/cluster/state"
)

func TestOutputsAndServersArePassedOnOnlyByTheirHolders(t *testing.T) {
	grant := func(outputs, server string) *object.Grant {
		return &object.Grant{Meta: object.Meta{Kind: object.KindGrant, Name: "g"},
			Spec: object.GrantSpec{To: []string{"lead"}, May: object.MayGrant, Namespaces: []string{"shop"}, Outputs: []string{outputs}, Prometheus: []string{server}}}
	}
	held := rights.NewGrants([]*object.Grant{grant("db-*", "http://a.example")})
	may := rights.NewView(rights.Who{Name: "lead", Names: []string{"lead"}, Role: object.RoleUser}, state.New().Snapshot(), held, now, false)
	for g, allowed := range map[*object.Grant]bool{
		grant("db-eu", "http://a.example/"): true,
		grant("db*", "http://a.example"):    false,
		grant("db-eu", "http://b.example"):  false,
	} {
		if missing := may.Write(nil, []object.PlannedChange{{Ref: g.Ref(), After: object.Any{Object: g}}}); (len(missing) == 0) != allowed {
			t.Errorf("for %+v, the missing rights are %v", g.Spec, missing)
		}
	}
}

func TestMessagesDoNotNameUnreadableStacks(t *testing.T) {
	v := state.Load(1, []object.Object{&object.Stack{Meta: object.Meta{Kind: object.KindStack, Name: "merger"}}}).Snapshot()
	may := rights.NewView(rights.Who{Name: "dev", Role: object.RoleUser}, v, rights.NewGrants(nil), now, false)
	for _, text := range []string{"a port (stack merger)", "the stacks new, merger read it", `it belongs to stack "merger"`} {
		if got := may.Text(text); got != strings.Replace(text, "merger", "[hidden]", 1) {
			t.Errorf("%q became %q", text, got)
		}
	}
}

func TestLimitOfNamespacesIsPassedOn(t *testing.T) {
	grant := func(pattern string, most int) *object.Grant {
		return &object.Grant{Meta: object.Meta{Kind: object.KindGrant, Name: "g"},
			Spec: object.GrantSpec{To: []string{"lead"}, May: object.MayGrant, Namespaces: []string{pattern}, MaxNamespaces: most}}
	}
	held := rights.NewGrants([]*object.Grant{grant("pr-*", 3)})
	may := rights.NewView(rights.Who{Name: "lead", Names: []string{"lead"}, Role: object.RoleUser}, state.New().Snapshot(), held, now, false)
	for g, allowed := range map[*object.Grant]bool{grant("pr-*", 2): true, grant("pr-*", 4): false, grant("pr-*", 0): false, grant("pr-1*", 3): false} {
		if missing := may.Write(nil, []object.PlannedChange{{Ref: g.Ref(), After: object.Any{Object: g}}}); (len(missing) == 0) != allowed {
			t.Errorf("for %+v, the missing rights are %v", g.Spec, missing)
		}
	}
}
