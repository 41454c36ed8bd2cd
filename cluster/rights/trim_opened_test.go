package rights_test

import (
	"slices"
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/rights"
	"github.com/berthdev/berth/cluster/state"
)

// instanceReader returns the view of an identity that reads only the instances of one type, and a part of
// such an instance that does not exist.
func instanceReader() (*rights.View, *object.Deployment) {
	in := object.Ref{Kind: "resource.webapp", Namespace: "shop", Name: "x"}
	part := &object.Deployment{Meta: object.Meta{Kind: object.KindDeployment, Namespace: "shop", Name: "x-web", Instance: in}}
	g := rights.NewGrants([]*object.Grant{{Meta: object.Meta{Kind: object.KindGrant, Name: "g"},
		Spec: object.GrantSpec{To: []string{"kim"}, May: object.MayRead, Namespaces: []string{"shop"}, Kinds: []string{"resource.webapp"}}}})
	return rights.NewView(rights.Who{Name: "kim", Names: []string{"kim"}, Role: object.RoleUser}, state.New().Snapshot(), g, now, false), part
}

// hasCreated returns a revision that has created objects, and promises their availability.
func hasCreated(objects ...object.Object) *object.Revision {
	rev := &object.Revision{}
	for _, o := range objects {
		rev.Spec.Changes = append(rev.Spec.Changes, object.RevisionChange{Op: object.OpCreate, Ref: o.Ref(), Wave: 1, After: object.Any{Object: o}})
		rev.Spec.Promise = append(rev.Spec.Promise, object.Availability{Workload: o.Ref()})
		rev.Status.Opened = append(rev.Status.Opened, o.Ref())
	}
	return rev
}

// A reader of an instance learns that the changes of its parts were written, and nothing about others.
func TestTrimKeepsOpenedPartsOfInstances(t *testing.T) {
	may, part := instanceReader()
	other := &object.Deployment{Meta: object.Meta{Kind: object.KindDeployment, Namespace: "shop", Name: "other"}}
	if got := may.Trim(hasCreated(part, other)).(*object.Revision).Status.Opened; !slices.Equal(got, []object.Ref{part.Ref()}) {
		t.Errorf("opened: %v, want only %s", got, part.Ref())
	}
}

// The failure of a readable change stays readable after the revert has deleted its object. That of a
// workload which the revision has only restarted is hidden.
func TestTrimHidesOnlyFailuresOfOtherWorkloads(t *testing.T) {
	may, part := instanceReader()
	for failed, readable := range map[object.Ref]bool{part.Ref(): true, {Kind: object.KindDeployment, Namespace: "pay", Name: "api"}: false} {
		rev := hasCreated(part)
		if !readable {
			rev.Spec.Promise = nil // only the status refers to an unreadable workload
		}
		rev.Status.Object, rev.Status.Message, rev.Status.LastLog = failed, "its container exited", []string{"panic"}
		got := may.Trim(rev).(*object.Revision).Status
		if (got.Object == failed) != readable || (got.Message == rev.Status.Message) != readable || (len(got.LastLog) > 0) != readable {
			t.Errorf("%s has failed: got %s, %q and the log %q", failed, got.Object, got.Message, got.LastLog)
		}
	}
}
