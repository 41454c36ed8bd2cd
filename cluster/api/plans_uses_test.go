package api_test

import (
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
)

func TestOutputsOfOtherStacksNeedUpgradedMasters(t *testing.T) {
	w := newWorld(t, "m1")
	output := object.Output{Value: "db.internal"}
	r := &plan.Request{Stacks: []plan.Desired{
		{Stack: "db", Outputs: map[string]object.Output{"host": output}},
		{Stack: "app", Uses: []object.OutputUse{{Stack: "db", Name: "host", Digest: output.Digest()}}},
	}}
	if _, err := w.admin().MakePlan(t.Context(), r, nil); err != nil {
		t.Fatal(err)
	}
	w.shared.format.Store(2)
	if _, err := w.admin().MakePlan(t.Context(), r, nil); err == nil || !strings.Contains(err.Error(), `data "stack"`) {
		t.Errorf("with a master of format 2, the error is %v", err)
	}
}
