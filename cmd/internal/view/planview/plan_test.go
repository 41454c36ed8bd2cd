package planview

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/internal/viewtest"
)

func TestPlan(t *testing.T) {
	viewtest.Golden(t, "plan.txt", func(w io.Writer) error { return Print(w, viewtest.SamplePlan(), display.Options{Width: 78}) })
	viewtest.Golden(t, "plan-color.txt", func(w io.Writer) error {
		return Print(w, viewtest.SamplePlan(), display.Options{Color: true, TTY: true})
	})
	viewtest.Golden(t, "plan.json", func(w io.Writer) error { return JSON(w, viewtest.SamplePlan()) })
	viewtest.Golden(t, "plan-none.txt", func(w io.Writer) error { return Print(w, &object.Plan{Stack: "shop"}, display.Options{}) })
	viewtest.Golden(t, "plan-none.json", func(w io.Writer) error {
		return JSON(w, &object.Plan{Format: object.PlanFormat, Stack: "shop", Cause: "apply"})
	})
	viewtest.Golden(t, "plan-outputs.txt", func(w io.Writer) error {
		return Print(w, &object.Plan{Stack: "shop", OutputChanges: viewtest.SamplePlan().OutputChanges}, display.Options{})
	})
}

func TestPlanTrouble(t *testing.T) {
	p := viewtest.SamplePlan()
	p.Changes = p.Changes[2:3]
	f := &p.Forecast
	f.Steps, f.Reach[1].From.Namespace, f.ReachMore, f.ReachCut = nil, "other", 0, true
	w := viewtest.Ref(object.KindDeployment, "web")
	for i := range 40 {
		op := "start"
		if i%2 == 1 {
			op = "stop"
		}
		f.Steps = append(f.Steps, object.ForecastStep{At: object.Duration(time.Duration(i) * 900 * time.Millisecond), Wave: 2, Op: op, Ref: viewtest.Ref(object.KindPod, fmt.Sprintf("web-7f9c-%d", i)), Node: "node-1", Workload: w, Ready: 4, Want: 6, Lowest: i == 21})
	}
	reason := "0 of 5 nodes fit: 3 memory (asks 2Gi, 1.1Gi free at most), 2 taint dedicated=gpu"
	for i := range 7 {
		f.Unplaced = append(f.Unplaced, object.Unplaced{Pod: viewtest.Ref(object.KindPod, fmt.Sprintf("web-7f9c-%d", 50+i)), Reason: reason})
	}
	f.Outcome, f.Reason = "failed", "deployment.web: 7 pods fit on no node"
	viewtest.Golden(t, "plan-failed.txt", func(w io.Writer) error { return Print(w, p, display.Options{}) })
	f.Outcome, f.Reason, f.Unplaced = "unfinished", "not done after 1h; wave 2 of 4 is not healthy", nil
	viewtest.Golden(t, "plan-unfinished.txt", func(w io.Writer) error { return Print(w, p, display.Options{}) })
}

// What JSON prints is what the schema describes: every member is declared,
// every required member is there.
func TestPlanJSONFollowsItsSchema(t *testing.T) {
	var schema map[string]any
	if err := json.Unmarshal(Schema(), &schema); err != nil {
		t.Fatal(err)
	}
	explained := viewtest.SamplePlan()
	explained.Explanation = &object.Explanation{Asked: "web-0", Pod: object.Ref{Kind: object.KindPod, Namespace: "shop", Name: "web-0"}, At: 1, Node: "n1", Best: "n1", Planned: "n1", Summary: "1 of 2 nodes fit", Candidates: []object.Candidate{
		{Node: "n1", Fits: true, Score: 1, Parts: []object.ScorePart{{What: "free", Points: 1, Detail: "x"}}}, {Node: "n2", Fails: []string{"cpu"}}}}
	stepped := viewtest.SamplePlan()
	for _, op := range object.StepOps {
		stepped.Forecast.Steps = append(stepped.Forecast.Steps, object.ForecastStep{Op: op, Ref: explained.Explanation.Pod})
	}
	for _, p := range []*object.Plan{viewtest.SamplePlan(), explained, stepped, {Format: object.PlanFormat, Stack: "s", Cause: "apply"}} {
		var b bytes.Buffer
		if err := JSON(&b, p); err != nil {
			t.Fatal(err)
		}
		var doc any
		if err := json.Unmarshal(b.Bytes(), &doc); err != nil {
			t.Fatal(err)
		}
		validate(t, "$", schema, schema, doc)
	}
}

// validate checks the part of JSON Schema that our schema uses.
func validate(t *testing.T, path string, root, s map[string]any, v any) {
	t.Helper()
	if r, ok := s["$ref"].(string); ok {
		s = root["$defs"].(map[string]any)[strings.TrimPrefix(r, "#/$defs/")].(map[string]any)
	}
	if e, ok := s["enum"].([]any); ok {
		found := false
		for _, x := range e {
			found = found || x == v
		}
		if !found {
			t.Errorf("%s: %v is not one of %v", path, v, e)
		}
	}
	var types []string
	switch x := s["type"].(type) {
	case string:
		types = []string{x}
	case []any:
		for _, y := range x {
			types = append(types, y.(string))
		}
	}
	is := "null"
	switch v.(type) {
	case string:
		is = "string"
	case bool:
		is = "boolean"
	case float64:
		is = "integer"
	case []any:
		is = "array"
	case map[string]any:
		is = "object"
	}
	if len(types) > 0 && !strings.Contains(strings.Join(types, " "), is) {
		t.Errorf("%s is a %s, not %v", path, is, types)
	}
	switch x := v.(type) {
	case []any:
		if items, ok := s["items"].(map[string]any); ok {
			for i, e := range x {
				validate(t, fmt.Sprintf("%s[%d]", path, i), root, items, e)
			}
		}
	case map[string]any:
		for _, r := range asList(s["required"]) {
			if _, ok := x[r.(string)]; !ok {
				t.Errorf("%s has no %s", path, r)
			}
		}
		props, _ := s["properties"].(map[string]any)
		for k, e := range x {
			switch p, ok := props[k].(map[string]any); {
			case ok:
				validate(t, path+"."+k, root, p, e)
			case s["additionalProperties"] != nil:
				validate(t, path+"."+k, root, s["additionalProperties"].(map[string]any), e)
			case props != nil:
				t.Errorf("%s.%s is not in the schema", path, k)
			}
		}
	}
}

func asList(v any) []any { l, _ := v.([]any); return l }

// TestOneReplicaStarts: a replica set of one pod was once announced as "1 pod start".
func TestOneReplicaStarts(t *testing.T) {
	set := func(n int) object.Any {
		return object.Any{Object: &object.ReplicaSet{Meta: object.Meta{Kind: object.KindReplicaSet, Name: "a"}, Spec: object.ReplicaSetSpec{Replicas: n}}}
	}
	for _, x := range []struct {
		before, after object.Any
		want          string
	}{
		{after: set(1), want: "1 pod starts"},
		{after: set(2), want: "2 pods start"},
		{before: set(1), want: "1 pod stops"},
		{before: set(2), want: "2 pods stop"},
	} {
		c := &object.PlannedChange{Ref: object.Ref{Kind: object.KindReplicaSet, Name: "a"}, Before: x.before, After: x.after}
		if got := summary(c); got != x.want {
			t.Errorf("summary is %q, not %q", got, x.want)
		}
	}
}

func TestRollbackNamesItsTarget(t *testing.T) {
	plan := &object.Plan{Stack: "shop", Cause: object.CauseRollback, Target: 2}
	var out bytes.Buffer
	if err := Print(&out, plan, display.Options{}); err != nil {
		t.Fatal(err)
	}
	if got := out.String(); !strings.Contains(got, "No changes. Your infrastructure matches revision 2.") || strings.Contains(got, "configuration") {
		t.Errorf("got:\n%s", got)
	}
}

func TestQuotaIsBlamedOnlyIfExceeded(t *testing.T) {
	for need, want := range map[int]bool{4: false, 5: true} {
		peak := object.NamespacePeak{Namespace: "shop", Peak: object.Quota{Pods: 3}, Quota: &object.Quota{Pods: 4}, Need: &object.Quota{Pods: need}}
		got := rendered(func(p *printer) { p.quotas([]object.NamespacePeak{peak}) })
		if strings.Contains(got, "holds back pods") != want {
			t.Errorf("with a need of %d pods, got %q", need, got)
		}
	}
}
