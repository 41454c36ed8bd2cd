package rights_test

import (
	"slices"
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/rights"
	"github.com/berthdev/berth/cluster/state"
)

// A reader of an instance learns that the changes of its parts were written, and nothing about others.
func TestTrimKeepsOpenedPartsOfInstances(t *testing.T) {
	in := &object.Instance{Meta: object.Meta{Kind: "resource.webapp", Namespace: "shop", Name: "x"}}
	part := &object.Deployment{Meta: object.Meta{Kind: object.KindDeployment, Namespace: "shop", Name: "x-web", Instance: in.Ref()}}
	other := &object.Deployment{Meta: object.Meta{Kind: object.KindDeployment, Namespace: "shop", Name: "other"}}
	rev := &object.Revision{Status: object.RevisionStatus{Opened: []object.Ref{part.Ref(), other.Ref()}}}
	for _, o := range []object.Object{part, other} {
		rev.Spec.Changes = append(rev.Spec.Changes, object.RevisionChange{Op: object.OpCreate, Ref: o.Ref(), Wave: 1, After: object.Any{Object: o}})
	}
	g := rights.NewGrants([]*object.Grant{{Meta: object.Meta{Kind: object.KindGrant, Name: "g"},
		Spec: object.GrantSpec{To: []string{"kim"}, May: object.MayRead, Namespaces: []string{"shop"}, Kinds: []string{"resource.webapp"}}}})
	may := rights.NewView(rights.Who{Name: "kim", Names: []string{"kim"}, Role: object.RoleUser}, state.New().Snapshot(), g, now, false)
	if got := may.Trim(rev).(*object.Revision).Status.Opened; !slices.Equal(got, []object.Ref{part.Ref()}) {
		t.Errorf("opened: %v, want only %s", got, part.Ref())
	}
}
