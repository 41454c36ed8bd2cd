package nodereport

import (
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// A node gets the secrets of the pods that the masters adopt, so they adopt only what the owner would create there.
func TestAdoptedPods(t *testing.T) {
	const recovered = 1000
	now := time.Date(2026, time.March, 1, 0, 0, 0, 0, time.UTC)
	pod := func(name string, ordinal int, node string) *object.Pod {
		return &object.Pod{
			Meta:   object.Meta{Kind: object.KindPod, Namespace: "shop", Name: name, Created: 500, Owner: object.Ref{Kind: object.KindReplicaSet, Namespace: "shop", Name: "web"}},
			Spec:   object.PodSpec{Template: "web-1", Ordinal: ordinal, Node: node},
			Status: object.PodStatus{Phase: object.PodRunning},
		}
	}
	for name, c := range map[string]struct {
		change  func(*object.Pod)
		step    object.Resync
		adopted bool
	}{
		"a replacement":           {func(*object.Pod) {}, object.ResyncAwaited, true},
		"without a recovery":      {func(*object.Pod) {}, "", false},
		"of a later revision":     {func(p *object.Pod) { p.Spec.Template = "web-2" }, object.ResyncAwaited, false},
		"of an unknown owner":     {func(p *object.Pod) { p.Owner.Name = "api" }, object.ResyncAwaited, false},
		"with another name":       {func(p *object.Pod) { p.Name = "db-0" }, object.ResyncAwaited, false},
		"in another namespace":    {func(p *object.Pod) { p.Namespace = "bank" }, object.ResyncAwaited, false},
		"with another volume":     {func(p *object.Pod) { p.Spec.Volumes = []object.PodVolume{{}} }, object.ResyncAwaited, false},
		"that is stopping":        {func(p *object.Pod) { p.Spec.Stop = true }, object.ResyncAwaited, false},
		"from after the recovery": {func(p *object.Pod) { p.Created = recovered + 1 }, object.ResyncAwaited, false},
		"that another node runs":  {func(p *object.Pod) { p.Name, p.Spec.Ordinal = "web-0", 0 }, object.ResyncAwaited, false},
	} {
		t.Run(name, func(t *testing.T) {
			store, first := state.New(), object.Changeset{Time: now}
			first.Create(&object.Uptime{Meta: object.Meta{Kind: object.KindUptime, Name: object.UptimeName}, Spec: object.UptimeSpec{Recovery: &object.Recovery{Index: recovered}}})
			first.Create(&object.Node{Meta: object.Meta{Kind: object.KindNode, Name: "n1"}, Status: object.NodeStatus{Resync: c.step}})
			first.Create(&object.Node{Meta: object.Meta{Kind: object.KindNode, Name: "n2"}})
			first.Create(&object.Template{Meta: object.Meta{Kind: object.KindTemplate, Namespace: "shop", Name: "web-1"}})
			first.Create(pod("web-0", 0, "n2"))
			if _, err := store.Apply(1, first); err != nil {
				t.Fatal(err)
			}
			reported := pod("web-7", 7, "n1")
			c.change(reported)
			changes := object.Changeset{Time: now}
			Write(store.Snapshot(), &changes, Sender{Node: "n1", Format: object.Format},
				object.Report{Node: "n1", Status: &object.NodeStatus{}, Inventory: &object.Inventory{Pods: []*object.Pod{reported}}}, object.Format)
			if _, err := store.Apply(recovered+2, changes); err != nil {
				t.Fatal(err)
			}
			v := store.Snapshot()
			row, ok := state.Find[*object.Pod](v, reported.Ref())
			if adopted := ok && row.Spec.Node == "n1" && row.Created == reported.Created; adopted != c.adopted {
				t.Errorf("adopted is %t: %+v", adopted, row)
			}
			if step := v.Resync("n1"); step.Undecided() {
				t.Errorf("the node is still %s", step)
			}
		})
	}
}

// An agent of an earlier release sends no inventory, and after its first report only heartbeats.
func TestOlderNodeIsReadyAfterARecovery(t *testing.T) {
	store, first := state.New(), object.Changeset{}
	awaited := &object.Node{Meta: object.Meta{Kind: object.KindNode, Name: "n1"}, Status: object.NodeStatus{Condition: object.NodeNotReady, Resync: object.ResyncAwaited, CPU: 4000}}
	first.Create(awaited)
	if _, err := store.Apply(1, first); err != nil {
		t.Fatal(err)
	}
	var changes object.Changeset
	Write(store.Snapshot(), &changes, Sender{Node: "n1", Format: object.HistorySince - 1}, object.Report{Node: "n1"}, object.Format)
	if _, err := store.Apply(2, changes); err != nil {
		t.Fatal(err)
	}
	if n, _ := state.Find[*object.Node](store.Snapshot(), awaited.Ref()); n.Status.Condition != object.NodeReady || n.Status.Resync != "" || n.Status.CPU != 4000 {
		t.Errorf("%+v", n.Status)
	}
}

// A machine that has replaced another one since the state was saved has another pod range, and would never be ready.
func TestReplacedNodeGivesUpTheSavedRange(t *testing.T) {
	const saved, other = "10.1.2.0/24", "10.1.3.0/24"
	for _, c := range []struct {
		step       object.Resync
		used, want string
	}{{object.ResyncAwaited, other, ""}, {object.ResyncAwaited, saved, saved}, {"", other, saved}} {
		store, first := state.New(), object.Changeset{}
		node := &object.Node{Meta: object.Meta{Kind: object.KindNode, Name: "n1"}, Spec: object.NodeSpec{PodRange: saved}, Status: object.NodeStatus{Resync: c.step}}
		first.Create(node)
		if _, err := store.Apply(1, first); err != nil {
			t.Fatal(err)
		}
		var changes object.Changeset
		Write(store.Snapshot(), &changes, Sender{Node: "n1", Format: object.Format},
			object.Report{Node: "n1", Status: &object.NodeStatus{PodRange: c.used}, Inventory: &object.Inventory{}}, object.Format)
		if _, err := store.Apply(2, changes); err != nil {
			t.Fatal(err)
		}
		if n, _ := state.Find[*object.Node](store.Snapshot(), node.Ref()); n.Spec.PodRange != c.want || n.Status.PodRange != c.used {
			t.Errorf("%+v: the node is allotted %q, and uses %q", c, n.Spec.PodRange, n.Status.PodRange)
		}
	}
}

// The pod was bound before its volume had data, and its node has been replaced since the state was saved.
func TestStandalonePodRequiresItsDataAfterARecovery(t *testing.T) {
	store, first, x := state.New(), object.Changeset{}, volumeOn("n1", "db")
	x.Status.InUse = time.Date(2026, time.March, 1, 0, 0, 0, 0, time.UTC)
	pod := &object.Pod{Meta: object.Meta{Kind: object.KindPod, Namespace: x.Namespace, Name: "db"},
		Spec:   object.PodSpec{Node: "n1", Volumes: []object.PodVolume{{Name: "data", Volume: x.Name, Source: x.Spec.Source}}},
		Status: object.PodStatus{Phase: object.PodRunning}}
	first.Create(&object.Node{Meta: object.Meta{Kind: object.KindNode, Name: "n1"}, Status: object.NodeStatus{Resync: object.ResyncAwaited}})
	first.Create(x)
	first.Create(pod)
	if _, err := store.Apply(1, first); err != nil {
		t.Fatal(err)
	}
	var changes object.Changeset
	Write(store.Snapshot(), &changes, Sender{Node: "n1", Format: object.Format},
		object.Report{Node: "n1", Status: &object.NodeStatus{}, Inventory: &object.Inventory{}}, object.Format)
	if _, err := store.Apply(2, changes); err != nil {
		t.Fatal(err)
	}
	if p, ok := state.Find[*object.Pod](store.Snapshot(), pod.Ref()); !ok || !store.Snapshot().WithCurrentVolumes(p).Spec.Volumes[0].InUse {
		t.Errorf("the node may create an empty directory for %+v", p)
	}
}
