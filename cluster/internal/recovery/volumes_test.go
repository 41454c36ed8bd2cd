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

// The node of a volume does not learn that a restore has given the volume data on another node, so only backups show it.
func TestSurvivingVolumeThatWasRestoredElsewhere(t *testing.T) {
	const own, other = "shop.db.0000000000", "shop.db.1111111111"
	saved := noon.Add(-9 * time.Hour)
	for name, tc := range map[string]struct {
		change func(*object.BackupCopy)
		waits  bool
	}{
		"a backup after that restore":           {func(*object.BackupCopy) {}, true},
		"under a later name":                    {func(c *object.BackupCopy) { c.Volume.Name = "renamed" }, true},
		"a restore in place":                    {func(c *object.BackupCopy) { c.Of.ID = own }, false},
		"a move, which its node reports":        {func(c *object.BackupCopy) { c.Of.Restored = time.Time{} }, false},
		"a backup that is older than the state": {func(c *object.BackupCopy) { c.Time = saved.Add(-time.Hour) }, false},
		"another volume with the same origin":   {func(c *object.BackupCopy) { c.Volume.Name = "fork" }, false},
	} {
		x, fork, found := backedUpVolume("db", "n2"), backedUpVolume("fork", "n2"), backedUpVolume("db-found", "n2")
		x.Spec.Source.ID, x.Status.Backup = own, nil
		fork.Spec.Source = object.VolumeSource{ID: "shop.db.2222222222", Origin: own}
		found.Spec.Source, found.Spec.Found = object.VolumeSource{ID: "shop.db.3333333333", Origin: own}, true
		c := object.BackupCopy{Store: "/hourly", ID: "later", Volume: x.Ref(), Time: noon.Add(-time.Hour),
			Of: object.DataVersion{Origin: own, ID: other, Epoch: 1, Restored: saved.Add(-2 * time.Hour)}}
		tc.change(&c)
		objects := []object.Object{x, fork, found, &object.Node{Meta: object.Meta{Kind: object.KindNode, Name: "n2"}},
			&object.Backup{Meta: object.Meta{Kind: object.KindBackup, Namespace: "shop", Name: "hourly"},
				Spec: object.BackupSpec{Volumes: []string{"*"}, Directory: &object.BackupDirectory{Path: "/hourly"}}}}
		r := Request{Recovery: object.Recovery{Time: noon, Saved: saved, Index: 100}, Stores: datasource.Survey{"/hourly": {Copies: []object.BackupCopy{c}}}}
		v, err := Prepare(state.Load(1, objects).Snapshot(), r, 100, noon)
		if err != nil {
			t.Fatal(err)
		}
		if x, _ = state.Find[*object.PersistentVolume](v, x.Ref()); x.AwaitsSource() != tc.waits {
			t.Errorf("%s: waiting for a source is %t", name, x.AwaitsSource())
		}
		if found, _ = state.Find[*object.PersistentVolume](v, found.Ref()); found.AwaitsSource() {
			t.Errorf("%s: a found copy has lost its data", name)
		}
	}
}
