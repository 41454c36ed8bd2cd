package view

import (
	"encoding/json"
	"encoding/xml"
	"errors"
	"io"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/internal/viewtest"
	"github.com/berthdev/berth/cmd/internal/view/planview"
)

// hostile is what a node or a configuration may put into a text: a window title, an
// empty screen, the same in eight bits, a turned line, what is not seen, a colour.
const hostile = "\x1b]0;T\x07\x1b[2J\u009b2J\x7f\u202egnp\u2066\u200b\u2028\u00a0\r\x08\x1b[31mend"

// plant sets every text below v to the hostile one, and makes what is empty: one
// element in lists and maps. Names of types, operations and phases stay.
func plant(v reflect.Value, depth int) {
	switch {
	case v.Type() == reflect.TypeFor[time.Time]():
		v.Set(reflect.ValueOf(viewtest.Now.Add(-time.Hour)))
		return
	case v.Type() == reflect.TypeFor[object.Sensitive](), v.Type() == reflect.TypeFor[object.Any](), depth > 12:
		return
	}
	switch v.Kind() {
	case reflect.String:
		if v.Type() == reflect.TypeFor[string]() || v.Type() == reflect.TypeFor[object.Text]() {
			v.SetString(hostile + "\nnext " + hostile)
		}
	case reflect.Int, reflect.Int64:
		v.SetInt(2)
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		plant(v.Elem(), depth+1)
	case reflect.Struct:
		for i := range v.NumField() {
			if v.Field(i).CanSet() {
				plant(v.Field(i), depth+1)
			}
		}
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		plant(v.Index(0), depth+1)
	case reflect.Map:
		k, e := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
		plant(k, depth+1)
		plant(e, depth+1)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(k, e)
	case reflect.Interface:
		if v.NumMethod() == 0 {
			v.Set(reflect.ValueOf(hostile))
		}
	}
}

func planted[T any](kind object.Kind) T {
	var x T
	v := reflect.New(reflect.TypeFor[T]().Elem())
	plant(v.Elem(), 0)
	x = v.Interface().(T)
	if o, ok := any(x).(object.Object); ok {
		o.Head().Kind = kind
	}
	return x
}

//tier:long
func TestTextOfOthersStaysText(t *testing.T) {
	terminal := display.Options{Color: true, TTY: true, Width: 100, Wide: true}
	for _, o := range []display.Options{{Wide: true}, terminal} {
		for _, info := range object.Kinds() {
			x := info.New()
			plant(reflect.ValueOf(x).Elem(), 0)
			x.Head().Kind = info.Kind
			name := string(info.Kind)
			viewtest.Harmless(t, "table of "+name, func(w io.Writer) error { return Table(w, info.Kind, []object.Object{x, x}, true, viewtest.Now, o) })
			viewtest.Harmless(t, "show "+name, func(w io.Writer) error { return Show(w, []object.Object{x}, o) })
			viewtest.Harmless(t, "describe "+name, func(w io.Writer) error {
				return Describe(w, Description{Object: x, Pods: []*object.Pod{planted[*object.Pod](object.KindPod)}, Events: []*object.Event{planted[*object.Event](object.KindEvent)}, Now: viewtest.Now}, o)
			})
			if !info.Declared {
				continue
			}
			y := info.New()
			y.Head().Kind = info.Kind
			for _, sides := range [][2]object.Object{{nil, x}, {x, nil}, {y, x}} {
				c := viewtest.Change(1, sides[0], sides[1], viewtest.Says(hostile))
				c.Ref.Name, c.Address = hostile, hostile
				p := planted[*object.Plan]("")
				p.Operation, p.Restore, p.Changes = nil, nil, []object.PlannedChange{c}
				plans(t, "plan of "+name, p, o)
			}
		}
		p := planted[*object.Plan]("")
		p.Restore, p.Changes = nil, nil
		plans(t, "operation", p, o)
		rev := planted[*object.Revision](object.KindRevision)
		for _, phase := range []object.RevisionPhase{object.RevisionHealthy, object.RevisionReverted, object.RevisionPaused, object.RevisionRunning} {
			rev.Status.Phase = phase
			viewtest.Harmless(t, "applied", func(w io.Writer) error { return Applied(w, Result{Revision: rev, Outputs: rev.Spec.Outputs}, o) })
			viewtest.Harmless(t, "progress", func(w io.Writer) error {
				g := NewProgress(w, o)
				return errors.Join(g.Update(Rollout{Revision: rev, Now: viewtest.Now}), g.Update(Rollout{Revision: rev, Now: viewtest.Now}))
			})
		}
		past := planview.Past{Revision: rev, Changes: []object.PlannedChange{viewtest.Change(1, nil, planted[*object.ConfigMap](object.KindConfigMap), nil)}}
		viewtest.Harmless(t, "revision", func(w io.Writer) error { return past.Text(w, o) })
		viewtest.Harmless(t, "revision in Markdown", past.Markdown)
		viewtest.Harmless(t, "revision in JSON", past.JSON)
		viewtest.Harmless(t, "history", func(w io.Writer) error { return History(w, []*object.Revision{rev}, o) })
		between := planview.Between{Stack: hostile, From: 1, Changes: past.Changes, Outputs: planted[*object.Plan]("").OutputChanges}
		viewtest.Harmless(t, "diff", func(w io.Writer) error { return between.Text(w, o) })
		viewtest.Harmless(t, "diff in Markdown", between.Markdown)
		viewtest.Harmless(t, "outputs", func(w io.Writer) error { return Outputs(w, rev.Spec.Outputs, o) })
		viewtest.Harmless(t, "explanation", func(w io.Writer) error { return planview.Explanation(w, planted[*object.Explanation](""), o) })
		d := planted[*object.Deployment](object.KindDeployment)
		viewtest.Harmless(t, "rollout", func(w io.Writer) error { return RolloutWhy(w, d, nil, viewtest.Now, o) })
		diags := object.Diagnostics{*planted[*object.Diagnostic]("")}
		viewtest.Harmless(t, "diagnostics", func(w io.Writer) error { return display.Diagnostics(w, diags, o) })
		viewtest.Harmless(t, "error", func(w io.Writer) error { return display.Error(w, planted[*object.Error](""), o) })
		viewtest.Harmless(t, "plain error", func(w io.Writer) error { return display.Error(w, errors.New(hostile), o) })
		viewtest.Harmless(t, "rows", func(w io.Writer) error { return display.Rows(w, [][]string{{"A"}, {hostile}}, o) })
		viewtest.Harmless(t, "annotations", func(w io.Writer) error { return display.Annotations(w, diags) })
		report := &TestReport{Files: []*TestFileReport{{Path: hostile, Diagnostics: diags, Runs: []*TestRunReport{{Name: hostile, Status: TestFail, Diagnostics: diags}}}}, Diagnostics: diags}
		viewtest.Harmless(t, "test", func(w io.Writer) error {
			return errors.Join(TestBegins(w, hostile, o), TestRan(w, report.Files[0].Runs[0], o), TestEnds(w, report.Files[0], o))
		})
		junit := viewtest.Harmless(t, "JUnit", func(w io.Writer) error { return JUnit(w, report) })
		if err := xml.Unmarshal([]byte(junit), new(junitSuites)); err != nil || !strings.Contains(junit, `\x1b[2J`) {
			t.Errorf("JUnit: %v\n%s", err, junit)
		}
	}
}

func plans(t *testing.T, name string, p *object.Plan, o display.Options) {
	t.Helper()
	if text := viewtest.Harmless(t, name, func(w io.Writer) error { return planview.Print(w, p, o) }); len(p.Changes) > 0 && !strings.Contains(text, `\x1b[2J`) {
		t.Errorf("%s does not show the text", name)
	}
	viewtest.Harmless(t, name+", folded", func(w io.Writer) error { return planview.Print(w, p, planview.ForReaders(o, false)) })
	viewtest.Harmless(t, name+" in Markdown", func(w io.Writer) error { return planview.Markdown(w, p, false) })
	viewtest.Harmless(t, name+" as annotations", func(w io.Writer) error { return planview.Annotations(w, p) })
	viewtest.Harmless(t, name+", terms", func(w io.Writer) error { return planview.Terms(w, p, o) })
	for _, format := range planview.GraphFormats {
		viewtest.Harmless(t, name+" as "+format, func(w io.Writer) error { return planview.Graph(w, p, format) })
	}
	var back struct {
		Changes []struct{ Address string } `json:"resource_changes"`
	}
	text := viewtest.Harmless(t, name+" in JSON", func(w io.Writer) error { return planview.JSON(w, p) })
	if err := json.Unmarshal([]byte(text), &back); err != nil || len(p.Changes) > 0 && back.Changes[0].Address != p.Changes[0].Address {
		t.Errorf("%s in JSON means something else: %v", name, err)
	}
}
