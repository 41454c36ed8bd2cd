package volume

import (
	"strconv"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

func TestReplacedDataIsKeptWhileItsSetIsRestored(t *testing.T) {
	began := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	now := began.Add(object.DefaultRetain.D())
	for name, tc := range map[string]struct {
		change func(other, left *object.PersistentVolume)
		kept   bool
	}{
		"the restore has finished": {func(other, _ *object.PersistentVolume) { other.Spec.Task = nil }, false},
		"a member downloads":       {func(_, _ *object.PersistentVolume) {}, true},
		"a member copies": {func(other, _ *object.PersistentVolume) {
			other.Spec.Task, other.Spec.Source.Rejoin, other.Spec.Restoration = nil, true, &object.Restoration{}
		}, true},
		"a user has purged it": {func(_, left *object.PersistentVolume) { left.Spec.Destroyed = now }, false},
	} {
		t.Run(name, func(t *testing.T) {
			set := object.Ref{Kind: object.KindStatefulSet, Namespace: "shop", Name: "db"}
			x, other := object.NewOwnVolume(set, 0, "", &object.Volume{Name: "data"}), object.NewOwnVolume(set, 1, "", &object.Volume{Name: "data"})
			x.Spec.Source, other.Spec.Source = object.VolumeSource{ID: "restored", Origin: "replaced"}, object.VolumeSource{ID: "other"}
			other.Spec.Task = other.RefillTask(object.BackupCopy{ID: "saved"}, began)
			left := object.NewLeftover(x.Ref(), object.VolumeLocation{Node: "n1", Source: object.VolumeSource{ID: "replaced"}}, 1, began, now)
			tc.change(other, left)
			v := state.Load(1, []object.Object{x, other, left, &object.Node{Meta: object.Meta{Kind: object.KindNode, Name: "n1"}}}).Snapshot()
			r, err := Controller{}.Reconcile(v, left.Ref(), now)
			if err != nil || len(r.Changes.Changes) != 1 {
				t.Fatalf("got %+v and the error %v", r.Changes, err)
			}
			if after := r.Changes.Changes[0].Object.Object.(*object.PersistentVolume); (after.Spec.Task == nil && after.Spec.Until.After(now)) != tc.kept {
				t.Errorf("it is kept until %s, and has the task %+v", after.Spec.Until, after.Spec.Task)
			}
		})
	}
}

func TestPurgeSparesDataThatMayBeInUse(t *testing.T) {
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	history := object.History("").Next(now, "a")
	type cluster struct {
		left, live *object.PersistentVolume
		own, other *object.Node
	}
	asked := func(c cluster) {
		c.left.Spec.Task = &object.VolumeTask{ID: "t", Do: object.VolumePurge, Granted: true}
		*c.left = *object.Resumed(c.left, now).(*object.PersistentVolume)
	}
	for name, tc := range map[string]struct {
		change func(cluster)
		want   string
	}{
		"nothing has the data":      {func(cluster) {}, "purged"},
		"a volume has the data":     {func(c cluster) { c.live.Spec.Source = c.left.Spec.Source }, "dropped"},
		"that of a destroyed one":   {func(c cluster) { c.live.Spec.Source, c.left.Spec.Leftover = c.left.Spec.Source, false }, "dropped"},
		"the node has not returned": {func(c cluster) { c.own.Status.Resync = object.ResyncAwaited }, "kept"},
		"the node has not scanned":  {func(c cluster) { c.own.Status.Scanned = "" }, "kept"},
		"another node is silent":    {func(c cluster) { c.other.Status.Scanned = "" }, "purged"},
		"that reaches the data":     {func(c cluster) { c.other.Status.Scanned, c.left.Spec.Source.Remote = "", true }, "kept"},
		"a saved purge waits":       {func(c cluster) { asked(c); c.own.Status.Scanned = "" }, "kept"},
		"a saved purge continues":   {asked, "purged"},
	} {
		t.Run(name, func(t *testing.T) {
			node := func(name string) *object.Node {
				return &object.Node{Meta: object.Meta{Kind: object.KindNode, Name: name}, Status: object.NodeStatus{Condition: object.NodeReady, Scanned: history,
					Attributes: map[string]string{object.FormatAttribute: strconv.Itoa(object.Format)}}}
			}
			c := cluster{own: node("n1"), other: node("n2"), live: &object.PersistentVolume{Meta: object.Meta{Kind: object.KindVolume, Namespace: "shop", Name: "db"}}}
			c.live.Spec.Node, c.live.Spec.Source.ID = "n1", "restored"
			c.left = object.NewLeftover(c.live.Ref(), object.VolumeLocation{Node: "n1", Source: object.VolumeSource{ID: "replaced"}}, 1, now, now)
			tc.change(c)
			uptime := &object.Uptime{Meta: object.Meta{Kind: object.KindUptime, Name: object.UptimeName}, Spec: object.UptimeSpec{History: history}}
			r, err := Controller{}.Reconcile(state.Load(1, []object.Object{c.live, c.left, c.own, c.other, uptime}).Snapshot(), c.left.Ref(), now)
			after, got := c.left, "kept"
			for _, change := range r.Changes.Changes {
				after, _ = change.Object.Object.(*object.PersistentVolume)
			}
			if after == nil {
				got = "dropped"
			} else if after.Spec.Task != nil && after.Spec.Task.Granted {
				got = "purged"
			}
			if err != nil || got != tc.want {
				t.Errorf("it is %s with the error %v, want %s", got, err, tc.want)
			}
		})
	}
}

// The version shows recovered masters, whose state has the volume as destroyed, that its data has been used again.
func TestVolumeReturnsWithALaterVersion(t *testing.T) {
	x := &object.PersistentVolume{Meta: object.Meta{Kind: object.KindVolume, Namespace: "shop", Name: "db-destroyed-1"},
		Spec: object.PersistentVolumeSpec{Was: "db", Node: "n1", Source: object.VolumeSource{ID: "data"}}}
	r, err := Controller{}.Reconcile(state.Load(1, []object.Object{x}).Snapshot(), x.Ref(), time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC))
	if err != nil || len(r.Changes.Changes) != 2 {
		t.Fatalf("got %+v and the error %v", r.Changes, err)
	}
	if after := r.Changes.Changes[1].Object.Object.(*object.PersistentVolume); after.Spec.Source.Version().Compare(x.Spec.Source.Version()) <= 0 {
		t.Errorf("it returns with %+v", after.Spec.Source)
	}
}
