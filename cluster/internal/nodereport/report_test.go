package nodereport

import (
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// cluster is a state to which the node n1 reports.
type cluster struct {
	t     *testing.T
	store *state.Store
}

func newCluster(t *testing.T, objects ...object.Object) cluster {
	w := cluster{t, state.New()}
	var c object.Changeset
	for _, o := range objects {
		c.Create(o)
	}
	w.propose(c)
	return w
}

func (w cluster) propose(c object.Changeset) {
	w.t.Helper()
	if _, err := w.store.Apply(w.store.Snapshot().Index()+1, c); err != nil {
		w.t.Fatal(err)
	}
}

func (w cluster) report(r object.Report) {
	w.t.Helper()
	c := object.Changeset{Author: "node/n1", Time: time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)}
	Write(w.store.Snapshot(), &c, Sender{Node: "n1", Format: object.Format}, r, object.Format)
	if !c.Empty() {
		w.propose(c)
	}
}

func (w cluster) get(r object.Ref) object.Object {
	w.t.Helper()
	o, ok := w.store.Snapshot().Get(r)
	if !ok {
		w.t.Fatalf("%s does not exist", r)
	}
	return o
}

func TestUnreadyPodIsDatedFromItsFirstUnreadyReport(t *testing.T) {
	started := time.Date(2025, 1, 1, 0, 0, 0, 0, time.UTC)
	status := object.PodStatus{Phase: object.PodRunning, Ready: true, Since: started}
	pod := &object.Pod{Meta: object.Meta{Kind: object.KindPod, Namespace: "default", Name: "db-0"}, Spec: object.PodSpec{Node: "n1"}, Status: status}
	w := newCluster(t, pod)
	status.Ready = false
	for range 2 {
		w.report(object.Report{Pods: []object.PodReport{{Ref: pod.Ref(), Created: w.get(pod.Ref()).Head().Created, Status: status}}})
		if got := w.get(pod.Ref()).(*object.Pod).Status; got.Ready || !got.Since.After(started) {
			t.Fatalf("the status is %+v", got)
		}
	}
}
