package api_test

import (
	"encoding/json"
	"maps"
	"slices"
	"testing"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
)

// The masters protect outputs from clients that, like those of earlier releases, do not notice that they are hidden.
func TestHiddenOutputsOnPlansAndWatches(t *testing.T) {
	w := newWorld(t, "m1")
	outputs := map[string]object.Output{"db": {Value: "db.pay"}}
	own, foreign := configMap("default", "ca", nil), configMap("pay", "ca", nil)
	own.Stack, foreign.Stack = "platform", "platform"
	w.write(own, foreign,
		&object.Stack{Meta: object.Meta{Kind: object.KindStack, Name: "platform"}, Spec: object.StackSpec{Revision: 1, Outputs: outputs}},
		&object.Revision{Meta: object.Meta{Kind: object.KindRevision, Name: "platform-1", Stack: "platform"},
			Spec: object.RevisionSpec{Stack: "platform", Number: 1, Outputs: outputs}, Status: object.RevisionStatus{Phase: object.RevisionHealthy}},
		&object.Grant{Meta: object.Meta{Kind: object.KindGrant, Name: "team"}, Spec: object.GrantSpec{To: []string{"team"}, May: object.MayWrite, Namespaces: []string{"default"}}})
	team := w.as("team", "user")

	uses := []object.OutputUse{{Stack: "platform", Name: "db", Digest: outputs["db"].Digest()}}
	for name, r := range map[string]*plan.Request{
		"a fallback":                 {Desired: &plan.Desired{Stack: "app", MissingOutputs: []object.MissingOutput{{Stack: "platform", Name: "db"}}}},
		"a value":                    {Desired: &plan.Desired{Stack: "app", Uses: uses}},
		"a value of a planned stack": {Stacks: []plan.Desired{{Stack: "platform"}, {Stack: "app", Uses: uses}}},
	} {
		if _, err := team.MakePlan(t.Context(), r, nil); !object.IsCode(err, object.CodeForbidden) {
			t.Errorf("%s: the error is %v", name, err)
		}
	}

	var seen client.Mirror
	err := team.WatchUntil(t.Context(), client.WatchOptions{Kinds: []object.Kind{object.KindStack, object.KindRevision}}, &seen,
		func([]object.WatchEvent) (bool, error) { return true, nil })
	if text, _ := json.Marshal(slices.Collect(maps.Values(seen.Objects))); err != nil || len(seen.Objects) != 2 || contains(text, "db.pay") {
		t.Errorf("the watch has sent %s, with the error %v", text, err)
	}
}

func TestOutputTypesChangeOnlyIfAllMastersStoreThem(t *testing.T) {
	w := newWorld(t, "m1")
	w.write(&object.Stack{Meta: object.Meta{Kind: object.KindStack, Name: "site"}, Spec: object.StackSpec{Outputs: map[string]object.Output{"zones": {Value: []any{"a"}}}}})
	r := &plan.Request{Desired: &plan.Desired{Stack: "site", Outputs: map[string]object.Output{"zones": {Value: []any{"a"}, Type: `["set","string"]`}}}}
	if p, err := w.admin().MakePlan(t.Context(), r, nil); err != nil || p.Empty() {
		t.Errorf("a new type is no change; the error is %v", err)
	}
	w.shared.format.Store(2)
	if p, err := w.admin().MakePlan(t.Context(), r, nil); err != nil || !p.Empty() {
		t.Errorf("a type that cannot be stored is a change; the error is %v", err)
	}
	if body, err := plan.EncodeFor(r, 3); err != nil || contains(body, "string") {
		t.Errorf("masters of format 3 would get the type; the error is %v", err)
	}
}
