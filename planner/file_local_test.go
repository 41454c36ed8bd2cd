package planner

import (
	"bytes"
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

func TestSavedPlanKeepsLocalFindingsWithoutTheirLines(t *testing.T) {
	p := &object.Plan{Format: object.PlanFormat, Stack: "shop"}
	p.Local.Diagnostics = object.Diagnostics{{Summary: "Check failed", Snippet: `password == "hunter2"`}}
	var file bytes.Buffer
	if err := WritePlan(&file, p); err != nil {
		t.Fatal(err)
	}
	read, err := ReadPlan("plan", file.Bytes())
	if err != nil {
		t.Fatal(err)
	}
	if got := read.Local.Diagnostics; len(got) != 1 || got[0].Summary != "Check failed" || got[0].Snippet != "" {
		t.Errorf("the saved plan has %+v", got)
	}
}
