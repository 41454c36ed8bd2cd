package planner

import (
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
)

// The pods of the instance have the label of its first name, before the snapshot and after the restore.
func TestRestoreUndoesTheMoveOfAnInstance(t *testing.T) {
	c := withInstance(t)
	c.run(movedInstance(), object.RevisionHealthy)
	then, want := c.store.Snapshot(), c.inventory()
	c.run(blocks(block("resource.app.b", "c")), object.RevisionHealthy)
	add(t, c.store, "", &object.ResourceType{Meta: object.Meta{Kind: object.KindResourceType, Name: "app"}})
	m := Planner{State: c.store.Snapshot(), Now: c.now, Each: object.InOrder, Types: appType{}}
	p, diags, err := m.restore(&plan.Request{Restore: &plan.Restore{Stacks: []plan.Former{FormerOf(then, "shop")}}})
	if err != nil || diags.HasErrors() {
		t.Fatal(diags, err)
	}
	p.Stack = "shop" // carryOut follows the revision of this stack
	c.runPlan(p, object.RevisionHealthy)
	c.expectInventory(want)
}
