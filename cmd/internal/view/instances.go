package view

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/internal/notation"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// PartReadiness counts the pods of instances of resource types by the workloads that they make.
type PartReadiness struct {
	parts map[object.Ref]workloadPart
}

type workloadPart struct {
	instance    object.Ref
	ready, want int
}

// Add notes a workload, if an instance makes it, and returns the instance.
func (r *PartReadiness) Add(o object.Object) object.Ref {
	w, ok := o.(object.Workload)
	if !ok || w.Head().Instance.IsZero() || !w.Head().Owner.IsZero() || !w.Ref().Kind.Rolls() {
		return object.Ref{}
	}
	if r.parts == nil {
		r.parts = map[object.Ref]workloadPart{}
	}
	want, have := w.Pods()
	r.parts[w.Ref()] = workloadPart{w.Head().Instance, have.Ready, want}
	return w.Head().Instance
}

// Remove forgets a deleted object and returns the instance that made it.
func (r *PartReadiness) Remove(ref object.Ref) object.Ref {
	in := r.parts[ref].instance
	delete(r.parts, ref)
	return in
}

// of returns the ready pods of an instance and those that it wants, as 3/4; empty without workloads.
func (r *PartReadiness) of(instance object.Ref) string {
	ready, want, some := 0, 0, false
	for _, x := range r.parts {
		if x.instance == instance {
			ready, want, some = ready+x.ready, want+x.want, true
		}
	}
	if !some {
		return ""
	}
	return fmt.Sprintf("%d/%d", ready, want)
}

// A table shows outputs of instances as columns if they are single values of this length at most.
const (
	mostOutputs = 3 // more only with Options.Wide
	longestCell = 48
)

// AddInstanceColumns adds, after the names, the columns of a table of instances: the ready pods and, if
// the table is of one type, the outputs that are short in all rows. It does nothing once rows are printed.
func (t *ObjectTable) AddInstanceColumns(list []object.Object, ready *PartReadiness) {
	at := slices.IndexFunc(t.columns, func(c column) bool { return c.title == "NAME" }) + 1
	if t.width != nil || len(list) == 0 || t.columns[min(at, len(t.columns)-1)].title == "READY" {
		return
	}
	add := []column{{title: "READY", cell: func(o object.Object, _ time.Time) string { return ready.of(o.Ref()) }}}
	long := map[string]bool{}
	for _, o := range list {
		in, ok := o.(*object.Instance)
		if !ok || in.Kind != list[0].Ref().Kind || t.mixed {
			long = nil
			break
		}
		for name, v := range in.Spec.Outputs {
			text, single := outputCell(v)
			long[name] = long[name] || !single || display.Cells(text) > longestCell
		}
	}
	for _, name := range slices.Sorted(maps.Keys(long)) {
		title := strings.ToUpper(strings.ReplaceAll(name, "_", " "))
		if long[name] || slices.ContainsFunc(t.columns, func(c column) bool { return c.title == title }) || len(add) > mostOutputs && !t.options.Wide {
			continue
		}
		add = append(add, col(title, func(o *object.Instance, _ time.Time) string {
			text, _ := outputCell(o.Spec.Outputs[name])
			return text
		}))
	}
	t.columns = slices.Insert(t.columns, at, add...)
}

// outputCell returns the text of an output, and whether it is a single value.
func outputCell(v object.Value) (text string, single bool) {
	switch x := v.Any().(type) {
	case nil:
		return "", true
	case string:
		return x, !strings.Contains(x, "\n")
	case map[string]any, []any:
		return string(v), false
	}
	return string(v), true
}

// instanceFacts returns the state of an instance and of its controller, as status does for others.
func instanceFacts(parts *object.InstanceParts, now time.Time) (out [][2]string) {
	in := parts.Of()
	ok, how := parts.Healthy()
	if o, state := parts.Wrong(); ok && o != nil {
		how = o.Ref().Address() + ": " + state
	}
	out = append(out, [2]string{"Health", how})
	if parts.Controller != "" {
		out = append(out, [2]string{"Controller", parts.Controller})
	}
	if trouble := parts.Trouble(now); trouble != "" && trouble != how {
		out = append(out, [2]string{"Trouble", trouble})
	}
	if next := in.Status.Next; next.After(now) {
		out = append(out, [2]string{"Next try", "in " + phrase.Duration(next.Sub(now))})
	}
	return out
}

// printParts prints the outputs of an instance, the variables that its controller sets, and what it makes.
func printParts(p *display.Printer, parts *object.InstanceParts) {
	spec := &parts.Of().Spec
	for _, x := range []struct {
		title  string
		values map[string]object.Value
		hidden map[string]object.Sensitive
	}{{"Set by its controller:", spec.Controlled, spec.ControlledSecrets}, {"Outputs:", spec.Outputs, nil}} {
		names := append(slices.Collect(maps.Keys(x.values)), slices.Collect(maps.Keys(x.hidden))...)
		if len(names) == 0 {
			continue
		}
		width := 0
		for _, n := range names {
			width = max(width, display.Cells(n))
		}
		slices.Sort(names)
		p.Line()
		p.Line(p.Paint(display.Bold, x.title))
		for _, n := range names {
			text := phrase.Hidden
			if v, ok := x.values[n]; ok {
				text = notation.Value(v.Any())
			}
			p.Line("  ", display.Pad(n, width), " = ", text)
		}
	}
	if len(parts.Objects)+len(parts.Planned) == 0 {
		return
	}
	p.Line()
	p.Line(p.Paint(display.Bold, "Makes:"))
	rows := [][]string{{"OBJECT", "HEALTH"}}
	for _, o := range parts.Objects {
		ok, how := object.Healthy(o.Object)
		if ok && how != "exists" {
			how = strings.TrimSuffix("healthy, "+how, ", ")
		}
		rows = append(rows, []string{string(o.Ref().Kind) + "/" + o.Ref().Name, how})
	}
	for _, address := range parts.Planned {
		rows = append(rows, []string{address, "pending: a later wave of the revision in progress changes it"})
	}
	p.Columns(rows)
}
