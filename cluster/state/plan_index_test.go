package state

import (
	"bytes"
	"fmt"
	"iter"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/berthdev/berth/cluster/object"
)

func sortedRefs[T object.Object](objects iter.Seq[T]) (refs []object.Ref) {
	for o := range objects {
		refs = append(refs, o.Ref())
	}
	slices.SortFunc(refs, object.Ref.Compare)
	return refs
}

// drawIndexed draws a pod, template, volume or event with one of a few names.
func drawIndexed(t *rapid.T, v *Snapshot) object.Object {
	one := func(from ...string) string { return rapid.SampledFrom(from).Draw(t, "text") }
	yes := func() bool { return rapid.Bool().Draw(t, "yes") }
	meta := func(k object.Kind) object.Meta {
		return object.Meta{Kind: k, Namespace: "default", Name: one("a", "b", "c"), Stack: one("", "shop", "mail")}
	}
	template := object.PodTemplate{Containers: []object.Container{{Image: one("web:1", "web:2", "db:1")}}}
	switch one("pod", "pod", "template", "volume", "event") {
	case "template":
		return &object.Template{Meta: meta(object.KindTemplate), Spec: template}
	case "volume":
		x := &object.PersistentVolume{Meta: meta(object.KindVolume)}
		x.Spec.Source.ID, x.Spec.Writer.Pod = one("", "x", "y"), one("", "a", "b")
		if p, ok := v.Get(object.Ref{Kind: object.KindPod, Namespace: "default", Name: x.Spec.Writer.Pod}); ok {
			x.Spec.Writer.Created = p.Head().Created
		}
		return x
	case "event":
		return &object.Event{Meta: meta(object.KindEvent), Spec: object.EventSpec{About: nodeRef(one("n1", "n2"))}}
	}
	p := &object.Pod{Meta: meta(object.KindPod), Spec: object.PodSpec{Node: one("", "n1", "n2"), Template: one("", "a", "b"), Stop: yes() && yes()}}
	if p.Spec.Template == "" {
		p.Spec.Pod = &template
	}
	if yes() {
		p.Owner, p.Spec.CPU = object.Ref{Kind: object.Kind(one("job", "replica_set")), Namespace: "default", Name: "x"}, 100
	}
	p.Status.Phase, p.Status.Ready = object.PodPhase(one("", string(object.PodRunning), string(object.PodRunning), string(object.PodStopped))), yes()
	return p
}

// After any writes, and after a snapshot was saved and read again, the indexes agree with a scan.
func TestPlanIndexesAgreeWithTheTables(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := New()
		var history []*Snapshot
		for i := range uint64(30) {
			v, c := s.Snapshot(), object.Changeset{Author: "test"}
			o := drawIndexed(t, v)
			switch old, ok := v.Get(o.Ref()); {
			case !ok:
				c.Create(o)
			case rapid.IntRange(0, 3).Draw(t, "delete") == 0:
				c.Delete(old)
			case o.StatusPtr() != nil && rapid.Bool().Draw(t, "status"):
				c.UpdateStatus(old, o)
			default:
				c.Update(old, o)
			}
			if rapid.Bool().Draw(t, "fork") {
				s = v.Fork()
			}
			if _, err := s.Apply(i+1, c); err != nil {
				t.Fatal(err)
			}
			history = append(history, s.Snapshot())
		}
		var saved bytes.Buffer
		if err := Encode(&saved, s.Snapshot(), object.InOrder); err != nil {
			t.Fatal(err)
		}
		read, err := Decode(&saved, object.InOrder)
		if err != nil {
			t.Fatal(err)
		}
		for _, v := range append(history, read.Snapshot()) {
			checkPlanIndexes(t, v)
		}
	})
}

func checkPlanIndexes(t *rapid.T, v *Snapshot) {
	same := func(what string, got []object.Ref, k object.Kind, keep func(object.Object) bool) {
		if want := sortedRefs(v.List(k, Matching(keep))); !slices.Equal(got, want) {
			t.Fatalf("%s at %d: %v, but the table has %v", what, v.Index(), got, want)
		}
	}
	pods := func(what string, got []object.Ref, keep func(*object.Pod) bool) {
		same(what, got, object.KindPod, func(o object.Object) bool { return keep(o.(*object.Pod)) })
	}
	pods("of a stack", sortedRefs(v.List(object.KindPod, OfStack("shop"))), func(p *object.Pod) bool { return p.Stack == "shop" })
	pods("unowned", sortedRefs(v.Unowned(object.KindPod)), isUnowned)
	pods("unsteady", sortedRefs(v.Unsteady()), isUnsteady)
	pods("with an image", sortedRefs(v.PodsWithImage("web:3")), func(p *object.Pod) bool {
		return v.Template(p) != nil && v.Template(p).Containers[0].Image != "db:1"
	})
	same("vacated", sortedRefs(v.VacatedVolumes()), object.KindVolume, func(o object.Object) bool {
		x := o.(*object.PersistentVolume)
		return x.Spec.Writer.Pod != "" && v.CurrentWriter(x) == nil
	})
	same("with data", sortedRefs(v.VolumesWithData("x")), object.KindVolume, func(o object.Object) bool { return o.(*object.PersistentVolume).Spec.Source.ID == "x" })
	same("events", sortedRefs(v.EventsAbout(nodeRef("n1"))), object.KindEvent, func(o object.Object) bool { return o.(*object.Event).Spec.About.Name == "n1" })
	phases := v.PodsByPhase()
	for p := range All[*object.Pod](v, object.KindPod) {
		phase := string(phaseOf(p))
		if phases[phase]--; phases[phase] == 0 {
			delete(phases, phase)
		}
	}
	if len(phases) > 0 {
		t.Fatalf("at %d: the counts of phases differ from the table by %v", v.Index(), phases)
	}
	var admitted Usage
	var tenancy Tenancy
	live := 0
	for p := range All[*object.Pod](v, object.KindPod) {
		if !p.Terminal() {
			live++
		}
		if p.Terminal() && !p.Returns() {
			continue
		}
		if p.Spec.Template != "" {
			admitted.Pods, admitted.CPU = admitted.Pods+1, admitted.CPU+p.Spec.CPU
		}
		if p.Spec.Node == "n1" {
			tenancy = *tenancy.plus(Usage{CPU: p.Spec.CPU}, 1)
		}
	}
	if v.UsageIn("default") != admitted || v.TenancyOf("n1") != tenancy || v.SteadyCount()+len(sortedRefs(v.Unsteady())) != live {
		t.Fatalf("at %d: %v, %v and %d steady pods, but the table has %v, %v and %d live ones", v.Index(), v.UsageIn("default"), v.TenancyOf("n1"), v.SteadyCount(), admitted, tenancy, live)
	}
}

// The log reaches back at least its span, across its two lists, and knows no other branch.
func TestBindingLog(t *testing.T) {
	logs := make([]bindingLog, 3*bindingLogSpan+2)
	for i := 1; i < len(logs); i++ {
		logs[i] = logs[i-1]
		logs[i].add(object.Ref{}, fmt.Sprint(i))
	}
	for _, now := range []int{0, 1, bindingLogSpan, bindingLogSpan + 1, 2 * bindingLogSpan, 2*bindingLogSpan + 1, len(logs) - 1} {
		for _, back := range []int{0, 1, 2, bindingLogSpan, 2*bindingLogSpan + 1} {
			if back > now {
				continue
			}
			got, ok := logs[now].since(&logs[now-back])
			if ok != (back <= bindingLogSpan) || ok && len(got) != back || len(got) > 0 && got[back-1].Node != fmt.Sprint(now-back+1) {
				t.Errorf("%d back from %d: %d changes, %v", back, now, len(got), ok)
			}
		}
	}
	branch := logs[5]
	branch.add(object.Ref{}, "other")
	for _, other := range []*bindingLog{&branch, &logs[11]} {
		if _, ok := logs[10].since(other); ok {
			t.Error("it continues a log that is not its past")
		}
	}
}
