package planview

import (
	"bytes"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/internal/viewtest"
)

// said returns every text of a page, a line each.
func said(v reflect.Value) string {
	var b strings.Builder
	var walk func(reflect.Value)
	walk = func(v reflect.Value) {
		switch v.Kind() {
		case reflect.String:
			b.WriteString(v.String() + "\n")
		case reflect.Pointer:
			walk(v.Elem())
		case reflect.Slice:
			if t, ok := v.Interface().(Text); ok {
				for _, x := range t {
					b.WriteString(x.Text)
				}
				b.WriteString("\n")
				return
			}
			for i := range v.Len() {
				walk(v.Index(i))
			}
		case reflect.Struct:
			for i := range v.NumField() {
				walk(v.Field(i))
			}
		}
	}
	walk(v)
	return b.String()
}

// reviewed are plans of every sort.
func reviewed() map[string]*object.Plan {
	failed := viewtest.SamplePlan()
	for i := range 7 {
		failed.Forecast.Unplaced = append(failed.Forecast.Unplaced, object.Unplaced{Pod: viewtest.Ref(object.KindPod, fmt.Sprintf("web-7f9c-%d", 50+i)), Reason: "0 of 5 nodes fit: 3 memory"})
	}
	failed.Forecast.Outcome, failed.Forecast.Reason = "failed", "deployment.web: 7 pods fit on no node"
	failed.Broken = []object.Breach{{Guard: "min-ready", Message: "web falls to 1/4"}}
	failed.Images = []object.PinnedImage{{Image: "web:2", Digest: "sha256:28f7ceabab17aaaaaaaa"}, {Image: "log:1", Why: "no node has it"}}
	failed.Drift = []object.Drift{{Address: "deployment.web", Edit: object.Edit{Path: "replicas", Before: "4", After: "6", By: "bob", At: viewtest.Now.Add(-2 * time.Hour)}}}
	failed.Forecast.Namespaces = []object.NamespacePeak{{Namespace: "shop", Peak: object.Quota{Pods: 4}, Quota: &object.Quota{Pods: 4}, Need: &object.Quota{Pods: 5}}}
	failed.Warnings = object.Diagnostics{{Severity: object.SeverityWarning, Summary: "Tag has moved", Detail: "web:1 is another image by now."}}
	failed.Explanation = &object.Explanation{Pod: viewtest.Ref(object.KindPod, "web-0"), Summary: "1 of 2 nodes fit", Candidates: []object.Candidate{{Node: "n2", Fails: []string{"cpu"}}}}

	refactored := viewtest.SamplePlan()
	refactored.Changes = []object.PlannedChange{
		{Ref: viewtest.Ref(object.KindConfigMap, "new"), From: viewtest.Ref(object.KindConfigMap, "old"), Previous: "config_map.old", Address: "config_map.new", Actions: []string{object.ActionNoOp}, Wave: 1, Before: object.Any{Object: viewtest.ConfigMap("a")}, After: object.Any{Object: viewtest.ConfigMap("a")}},
		{Ref: viewtest.Ref(object.KindConfigMap, "there"), Address: "config_map.there", Reason: object.ReasonImport, Actions: []string{object.ActionUpdate}, Wave: 1, Before: object.Any{Object: viewtest.ConfigMap("a")}, After: object.Any{Object: viewtest.ConfigMap("a")}},
		{Ref: viewtest.Ref(object.KindConfigMap, "kept"), Address: "config_map.kept", Reason: object.ReasonForget, Actions: []string{object.ActionForget}, Wave: 1, Before: object.Any{Object: viewtest.ConfigMap("a")}, After: object.Any{Object: viewtest.ConfigMap("a")}},
	}
	canary := viewtest.SamplePlan()
	web := viewtest.Ref(object.KindDeployment, "web")
	canary.Forecast.Steps = append(canary.Forecast.Steps, object.ForecastStep{Op: object.StepPause, Wave: 2, Ref: web, Workload: web, Ready: 4, Want: 4, Note: "waits for you: berth rollout promote web"},
		object.ForecastStep{Op: object.StepCheck, Wave: 2, Ref: web, Workload: web, Ready: 4, Want: 4, Note: "check errors, for 5m"})
	idle := &object.Plan{Operation: &object.Operation{Name: object.OperationRebalance}, Forecast: object.Forecast{Outcome: "healthy", Use: []object.NodeUse{{Node: "n1", Before: object.Use{CPU: 40}, After: object.Use{CPU: 30}}}}}
	question := drained()
	question.Operation.Name = object.OperationNodeLoss
	return map[string]*object.Plan{
		"update": viewtest.SamplePlan(), "failed": failed, "refactored": refactored, "canary": canary, "restore": restored(), "drain": drained(), "question": question, "idle": idle,
		"nothing": {Stack: "shop"}, "outputs": {Stack: "shop", OutputChanges: viewtest.SamplePlan().OutputChanges},
	}
}

// Whatever the terminal says of a plan, the page says, too.
func TestPlanPageHasAllThatTheTerminalHas(t *testing.T) {
	// Headings, which the page has in its own places.
	preface := []string{"Berth used the masters' state", "Berth will perform", "Berth has compared", "Changes to Outputs:", "You can apply this plan", "Changed outside of the stack", "Restore of 2 stacks", "Stack late:", "+ create", "~ update in-place", "- destroy", "-/+ destroy", ". forget"}
	for name, plan := range reviewed() {
		t.Run(name, func(t *testing.T) {
			var terminal bytes.Buffer
			if err := Print(&terminal, plan, display.Options{}); err != nil {
				t.Fatal(err)
			}
			if plan.Explanation != nil {
				if err := Explanation(&terminal, plan.Explanation, display.Options{}); err != nil {
					t.Fatal(err)
				}
			}
			for _, b := range plan.Broken {
				terminal.WriteString(b.Message + "\n")
			}
			for _, d := range plan.Warnings {
				terminal.WriteString(d.Detail + "\n")
			}
			page := said(reflect.ValueOf(NewPage(plan, "")))
			// The page has the summary as facts, and its own words for the destination and the losses.
			text, summary, _ := strings.Cut(terminal.String(), "\nSummary:\n")
			if _, rest, ok := strings.Cut(summary, "\n\n"); ok {
				text += "\n" + rest
				for _, topic := range (&printer{qualify: destinationOf(plan).qualify}).releaseTopics(plan) {
					text += "\n" + strings.Join(topic.items, "\n")
				}
			}
			lines := 0
		next:
			for line := range strings.Lines(text) {
				line = strings.TrimSpace(line)
				for _, p := range preface {
					if strings.HasPrefix(line, p) {
						continue next
					}
				}
				lines++
				for _, x := range destinationOf(plan).rows(display.OneLine) { // facts have their names in an element of their own
					if text, ok := strings.CutPrefix(line, x.name+":"); ok {
						line = x.name + "\n\n" + strings.TrimSpace(text)
					}
				}
				if !strings.Contains(page, line) {
					t.Errorf("the page lacks %q", line)
				}
			}
			if lines == 0 || t.Failed() {
				t.Logf("%d lines; the page:\n%s", lines, page)
			}
		})
	}
}

// Each node is drawn before and after: pods that are there only in between are in
// neither, and a plan of an older version shows no more than it knows.
func TestPlanPageNodes(t *testing.T) {
	web := viewtest.Ref(object.KindDeployment, "web")
	step := func(op, pod string) object.ForecastStep {
		return object.ForecastStep{Op: op, Ref: viewtest.Ref(object.KindPod, pod), Node: "n1", Workload: web}
	}
	forecast := object.Forecast{Outcome: "healthy",
		Steps: []object.ForecastStep{step("stop", "same"), step("start", "same"), step("start", "between"), step("stop", "between"), step("start", "task"), step("start", "new"), step("stop", "old")},
		Nodes: []object.NodePeak{{Node: "n1", Stay: []string{"shop/stays"}, Unnamed: 2, Others: 4, Ended: []string{"shop/task", "shop/lost"}}, {Node: "n2", Stay: []string{"shop/idle"}}}}
	row := func(r PodRow) string {
		var out []string
		for _, x := range r.Runs {
			out = append(out, fmt.Sprint(x.Width/podSquare, " ", x.Kind))
		}
		return strings.Join(out, ", ")
	}
	for _, x := range []struct {
		readiness            []object.ReadinessCurve
		before, after, words string
	}{
		{[]object.ReadinessCurve{{Workload: web, Points: []object.ReadinessPoint{{Ready: 1, Want: 1}}}}, "4 other, 3 stay, 2 stop, 1 end", "4 other, 3 stay, 2 start", "7 stay, 2 stop, 2 start, 2 end"},
		{nil, "2 stop, 1 end", "2 start", "2 stop, 2 start, 2 end"},
	} {
		forecast.Readiness = x.readiness
		p := NewPage(&object.Plan{Stack: "shop", Forecast: forecast}, "")
		if len(p.Nodes) != 1 {
			t.Fatalf("%d nodes are drawn, want the one on which something happens", len(p.Nodes))
		}
		n := p.Nodes[0]
		if row(n.Before) != x.before || row(n.After) != x.after || n.Words != x.words {
			t.Errorf("before: %s; after: %s; %s, want %s; %s; %s", row(n.Before), row(n.After), n.Words, x.before, x.after, x.words)
		}
	}
}

// The command to apply a plan is there only if nothing speaks against it.
func TestPlanPageSaysHowToApply(t *testing.T) {
	plans := reviewed()
	for name, want := range map[string]string{
		"update": "berth apply release.plan", "drain": "berth apply release.plan", "restore": "berth apply release.plan", "outputs": "berth apply release.plan",
		"failed": "", "question": "", "nothing": "",
	} {
		if got := NewPage(plans[name], "release.plan").Apply; got != want {
			t.Errorf("%s: %q, want %q", name, got, want)
		}
	}
	for file, want := range map[string]string{"my plan": "berth apply 'my plan'", "-x": "berth apply ./-x", "it's;rm": `berth apply 'it'\''s;rm'`, "": ""} {
		if got := NewPage(plans["update"], file).Apply; got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
}

// A long line or value is cut where a character ends, with a note and in its style.
func TestStyledTextIsCut(t *testing.T) {
	text := styled(100_000, func(p *printer) {
		p.Line("before ", p.Paint(display.Red, strings.Repeat("é", 1<<19)), " end")
		p.Line("next")
	})
	if len(text) != 3 || text[1].Style != "red" || strings.Trim(text[1].Text, "é") != "" || text[1].Text == "" || !strings.HasSuffix(text[2].Text, " more characters\nnext") {
		t.Errorf("%.200q", text)
	}
	text = styled(1000, func(p *printer) {
		for range 1000 {
			p.Line("a line of 30 characters, or so")
		}
	})
	if last := text[len(text)-1].Text; text.size() > 1100 || !strings.HasSuffix(last, " more lines") {
		t.Errorf("%d bytes, %q", text.size(), last)
	}
}
