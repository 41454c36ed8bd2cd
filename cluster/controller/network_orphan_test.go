package controller

import (
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

func TestANewLeaderRemovesTheRulesAndEndpointsOfDeletedObjects(t *testing.T) {
	meta := func(kind, owner object.Kind) object.Meta {
		return object.Meta{Kind: kind, Namespace: "default", Name: "web", Owner: object.Ref{Kind: owner, Namespace: "default", Name: "web"}}
	}
	store := state.Load(1, []object.Object{
		&object.PolicyRules{Meta: meta(object.KindPolicyRules, object.KindNetworkPolicy)},
		&object.Endpoints{Meta: meta(object.KindEndpoints, object.KindService)},
	})
	q, now := NewQueue(All()), time.Unix(1, 0)
	q.Seed(store.Snapshot())
	for c, key, ok := q.Next(now); ok; c, key, ok = q.Next(now) {
		r, err := c.Reconcile(store.Snapshot(), key, now)
		if err == nil && !r.Changes.Empty() {
			_, err = store.Apply(store.Snapshot().Index()+1, r.Changes)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if v := store.Snapshot(); v.Count(object.KindPolicyRules)+v.Count(object.KindEndpoints) > 0 {
		t.Errorf("%d rules and %d endpoints are left", v.Count(object.KindPolicyRules), v.Count(object.KindEndpoints))
	}
}
