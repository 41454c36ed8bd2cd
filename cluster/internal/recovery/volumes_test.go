package recovery

import (
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/internal/datasource"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

var noon = time.Date(2026, time.March, 1, 12, 0, 0, 0, time.UTC)

// backedUpVolume returns a volume on the disk of a node.
func backedUpVolume(name, node string) *object.PersistentVolume {
	x := &object.PersistentVolume{Meta: object.Meta{Kind: object.KindVolume, Namespace: "shop", Name: name}}
	x.Spec.Node, x.Spec.Source.ID = node, name
	x.Status.Backup = &object.BackupCopy{ID: "saved", Volume: x.Ref()}
	return x
}

// withoutN1 recovers a state with the nodes n1 and n2, of which n1 is lost.
func withoutN1(t *testing.T, objects ...object.Object) *state.Snapshot {
	t.Helper()
	for _, name := range []string{"n1", "n2"} {
		objects = append(objects, &object.Node{Meta: object.Meta{Kind: object.KindNode, Name: name}})
	}
	v, err := Prepare(state.Load(1, objects).Snapshot(), Request{Recovery: object.Recovery{Time: noon, Index: 100}, LostNodes: []string{"n1"}}, 100, noon)
	if err != nil {
		t.Fatal(err)
	}
	return v
}

func TestPendingRefillIsKept(t *testing.T) {
	for _, node := range []string{"", "n1", "n2"} {
		x, _ := backedUpVolume("dumps", "gone").FromBackup(noon.Add(-time.Hour))
		x.Spec.Node = node
		if x, _ = state.Find[*object.PersistentVolume](withoutN1(t, x), x.Ref()); !x.Refilling() {
			t.Errorf("on node %q, the volume has the task %+v", node, x.Spec.Task)
		}
	}
}

func TestVolumesThatGoWithALostNode(t *testing.T) {
	destroyed, elsewhere, ofDaemon, used := backedUpVolume("a", "n1"), backedUpVolume("b", "n2"), backedUpVolume("c", "n1"), backedUpVolume("d", "n1")
	destroyed.Spec.Destroyed, elsewhere.Spec.Destroyed = noon, noon
	ofDaemon.Spec.Of = object.Ref{Kind: object.KindDaemonSet, Namespace: "shop", Name: "agent"}
	v := withoutN1(t, destroyed, elsewhere, ofDaemon, used)
	for x, want := range map[*object.PersistentVolume]bool{destroyed: false, elsewhere: true, ofDaemon: false, used: true} {
		if _, kept := v.Get(x.Ref()); kept != want {
			t.Errorf("%s is kept: %t, want %t", x.Name, kept, want)
		}
	}
}

// The node of such a volume may have joined after the state was saved, so --lost-nodes cannot name it.
func TestVolumeThatIsNewerThanTheState(t *testing.T) {
	b := &object.Backup{Meta: object.Meta{Kind: object.KindBackup, Namespace: "shop", Name: "hourly"},
		Spec: object.BackupSpec{Volumes: []string{"*"}, Directory: &object.BackupDirectory{Path: "/hourly"}}}
	source := object.VolumeSource{ID: "shop.db.0123456789"}
	ref, _ := source.FirstRef()
	stores := datasource.Survey{"/hourly": {Copies: []object.BackupCopy{{Store: "/hourly", ID: "saved", Volume: ref, Time: noon.Add(-time.Hour), Of: source.Version()}}}}
	r := Request{Recovery: object.Recovery{Time: noon, Saved: noon.Add(-9 * time.Hour), Index: 100}, Stores: stores}
	v, err := Prepare(state.Load(1, []object.Object{b}).Snapshot(), r, 100, noon)
	if err != nil {
		t.Fatal(err)
	}
	if x, ok := state.Find[*object.PersistentVolume](v, ref); !ok || !x.AwaitsSource() || !x.Unclaimed() {
		t.Errorf("its next declaration would start empty: %+v", x)
	}
}
