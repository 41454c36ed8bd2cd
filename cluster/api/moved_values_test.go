package api_test

import (
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
)

// The secret that a controller has written into an instance moves with it.
func TestMovedInstanceKeepsControlledSecrets(t *testing.T) {
	w := newWorld(t, "m1")
	instance := func(name string) *object.Instance {
		return &object.Instance{Meta: object.Meta{Kind: "resource.postgres", Namespace: "shop", Name: name}}
	}
	was, is := instance("db"), instance("store")
	was.Stack, was.Spec.ControlledSecrets = "shop", map[string]object.Sensitive{"key": w.sealed(was.Ref(), "key", `"x"`)}
	w.write(&object.ResourceType{Meta: object.Meta{Kind: object.KindResourceType, Name: "postgres"}, Spec: object.ResourceTypeSpec{Source: "./postgres", Controls: []string{"key"}}}, was)
	d := &plan.Desired{Stack: "shop", Objects: []plan.Object{{Object: is}}, Moves: []plan.Move{{From: was.Ref(), To: is.Ref()}}}
	p, err := w.admin().MakePlan(t.Context(), &plan.Request{Desired: d, Options: plan.Options{PinImages: plan.PinOff}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	applied, err := w.admin().Apply(t.Context(), object.ApplyRequest{Plan: *p, AllowUnplaced: true})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range w.get(applied.Revision).(*object.Revision).Spec.Changes {
		if c.Ref == is.Ref() {
			if text, err := w.keys.Reveal(c.Ref, "key", c.After.Object.(*object.Instance).Spec.ControlledSecrets["key"]); err != nil || text != `"x"` {
				t.Errorf("the value is %q: %v", text, err)
			}
			return
		}
	}
	t.Error("the revision does not move the instance")
}
