package scheduler

import (
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

func TestUnapprovedPrioritiesDoNotCountBetweenNamespaces(t *testing.T) {
	inPreview := func(p *object.Pod) *object.Pod { p.Namespace, p.Owner.Namespace = "preview", "preview"; return p }
	place := func(pods ...object.Object) (*world, Result) {
		eager := template("eager", object.PodTemplate{Priority: 11})
		eager.Namespace = "preview"
		limit := &object.Namespace{Meta: object.Meta{Kind: object.KindNamespace, Name: "default"}, Spec: object.NamespaceSpec{MaxPriority: new(10)}}
		w := newWorld(t, append(priorityTemplates(), append(pods, eager, limit, currentNode("n1", 1000, gib(4)))...)...)
		return w, New().Place(w.v(), t0, 0)
	}
	waiting := inPreview(testPod("eager", "eager-0", nil, 900, 0))
	if _, r := place(inPreview(runningPod("eager-0", "n1", 900)), testPod("high", "high-0", nil, 900, 0)); victimsOf(r) != "eager-0" {
		t.Errorf("the victims are %q", victimsOf(r))
	}
	if _, r := place(waiting.Clone(), testPod("low", "low-0", nil, 900, 0)); len(r.Placed) != 1 || r.Placed[0].Pod.Name != "low-0" {
		t.Errorf("the room goes to %+v", r.Placed)
	}
	w, r := place(waiting)
	w.apply(r.Changes)
	if p, _ := state.Find[*object.Pod](w.v(), waiting.Ref()); p.Spec.UnapprovedPriority != 11 {
		t.Errorf("the node learns that %d of the priority is unapproved", p.Spec.UnapprovedPriority)
	}
}
