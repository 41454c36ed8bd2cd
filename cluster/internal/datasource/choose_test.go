package datasource_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/internal/datasource"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
)

var midnight = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

func at(hour int) time.Time { return midnight.Add(time.Duration(hour) * time.Hour) }

// cluster has a set of two members on n0 and n1, a spare node, and two stores.
type cluster struct {
	t      *testing.T
	store  *state.Store
	survey datasource.Survey
}

func newCluster(t *testing.T, replicated bool) *cluster {
	c := &cluster{t: t, store: state.New(), survey: datasource.Survey{"/nightly": {}, "/hourly": {}}}
	set := &object.StatefulSet{Meta: object.Meta{Kind: object.KindStatefulSet, Namespace: "shop", Name: "db"}}
	set.Spec = object.StatefulSetSpec{Replicas: 2, Replicated: replicated, Pod: object.PodTemplate{Volumes: []object.Volume{{Name: "data", Size: 1}}}}
	c.create(set)
	for i := range 3 {
		c.create(&object.Node{Meta: object.Meta{Kind: object.KindNode, Name: fmt.Sprint("n", i)}, Status: object.NodeStatus{Condition: object.NodeReady}})
	}
	for member := range 2 {
		x := object.NewOwnVolume(set.Ref(), member, "", &set.Spec.Pod.Volumes[0])
		x.Spec.Node, x.Spec.Source, x.Status.InUse = fmt.Sprint("n", member), data(member, 0, 0), midnight
		c.create(x)
	}
	for store := range c.survey {
		c.create(&object.Backup{Meta: object.Meta{Kind: object.KindBackup, Namespace: "ops", Name: store[1:]},
			Spec: object.BackupSpec{Volumes: []string{"*/*"}, Directory: &object.BackupDirectory{Path: store}}})
	}
	return c
}

// data returns the source of a member's data after some moves, and after a restore at an hour other than 0.
func data(member, epoch, restored int) object.VolumeSource {
	id := func(n int) string { return fmt.Sprintf("shop.db-%d-data.%010d", member, n) }
	s := object.VolumeSource{ID: id(100*restored + epoch), Origin: id(0), Epoch: epoch}
	if restored > 0 {
		s.Restored = at(restored)
	}
	return s
}

func (c *cluster) write(build func(*state.Snapshot, *object.Changeset)) {
	c.t.Helper()
	v, changes := c.store.Snapshot(), object.Changeset{Time: midnight}
	build(v, &changes)
	if _, err := c.store.Apply(v.Index()+1, changes); err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) create(o object.Object) {
	c.write(func(_ *state.Snapshot, changes *object.Changeset) { changes.Create(o) })
}

func (c *cluster) volume(member int) *object.PersistentVolume {
	x, _ := state.Find[*object.PersistentVolume](c.store.Snapshot(), object.Ref{Kind: object.KindVolume, Namespace: "shop", Name: fmt.Sprintf("db-%d-data", member)})
	return x
}

// saved adds a backup whose ID is its hour.
func (c *cluster) saved(store string, hour int, of object.VolumeSource) *object.BackupCopy {
	name, _ := of.FirstRef()
	list := append(slices.Clone(c.survey[store].Copies), object.BackupCopy{Store: store, ID: fmt.Sprint("at", hour), Volume: name, Time: at(hour), Of: of.Version()})
	c.survey[store] = datasource.Listing{Copies: list}
	return &list[len(list)-1]
}

func (c *cluster) found(node string, source object.VolumeSource) {
	c.create(&object.PersistentVolume{Meta: object.Meta{Kind: object.KindVolume, Namespace: "shop", Name: "found-" + node},
		Spec: object.PersistentVolumeSpec{Found: true, Node: node, Source: source}})
}

// outcome describes the data of both members.
func (c *cluster) outcome() string {
	var out []string
	for member := range 2 {
		switch x := c.volume(member); {
		case x.AwaitsSource():
			out = append(out, "waits")
		case x.Refilling():
			out = append(out, x.Spec.Task.Backup.Copy.ID)
		case x.Status.InUse.IsZero():
			out = append(out, "empty")
		default:
			out = append(out, x.Spec.Node)
		}
	}
	return strings.Join(out, " ")
}

func TestChoices(t *testing.T) {
	down := datasource.Listing{Err: errors.New("unreachable")}
	for _, tc := range []struct {
		name          string
		replicated    bool
		lost          int // the number of members
		since         func(*cluster)
		want, decided string
	}{
		{"a newer backup in another store", false, 1, func(c *cluster) { c.saved("/hourly", 9, data(0, 0, 0)) }, "at9 n1", ""},
		{"under another name", false, 1, func(c *cluster) { c.saved("/hourly", 9, data(0, 0, 0)).Volume.Namespace = "other" }, "at9 n1", ""},
		{"by a released node", false, 1, func(c *cluster) { c.saved("/hourly", 9, data(0, 0, 0)).Of = object.DataVersion{} }, "at9 n1", ""},
		{"after a move, by a clock that is behind", false, 1, func(c *cluster) { c.saved("/hourly", 1, data(0, 1, 0)) }, "at1 n1", ""},
		{"data that has moved", false, 1, func(c *cluster) { c.saved("/hourly", 9, data(0, 1, 0)); c.found("n2", data(0, 1, 0)) }, "n2 n1", ""},
		{"a copy from before the last move", false, 1, func(c *cluster) { c.saved("/hourly", 9, data(0, 2, 0)); c.found("n2", data(0, 1, 0)) }, "at9 n1", ""},
		{"two histories", false, 1, func(c *cluster) { c.found("n1", data(0, 1, 0)); c.found("n2", data(0, 2, 8)) }, "waits n1", "n2 n1"},
		{"a later volume of the name", false, 1, func(c *cluster) { c.saved("/hourly", 9, data(0, 5, 0)).Of.Origin = "other" }, "waits n1", "at3 n1"},
		{"an unreachable store", false, 2, func(c *cluster) { c.survey["/hourly"] = down }, "waits waits", "at3 at4"},
		{"a set waits as a whole", false, 2, func(c *cluster) { c.found("n1", data(1, 1, 0)); c.found("n2", data(1, 1, 8)) }, "waits waits", "at3 n2"},
		{"a surviving replica", true, 1, func(c *cluster) { c.saved("/hourly", 9, data(0, 0, 0)) }, "empty n1", ""},
		{"a surviving replica needs no store", true, 1, func(c *cluster) { c.survey["/hourly"] = down }, "empty n1", ""},
		{"unless the state may lack backups", true, 1, func(c *cluster) {
			c.survey["/hourly"] = down
			c.create(&object.Uptime{Meta: object.Meta{Kind: object.KindUptime, Name: object.UptimeName}, Spec: object.UptimeSpec{History: object.History("").Next(at(11), "a")}})
		}, "waits n1", "empty n1"},
		{"a survivor that was not ready", true, 1, func(c *cluster) { c.saved("/hourly", 9, data(0, 0, 0)).Unready = "1" }, "waits n1", "empty n1"},
		{"no surviving replica", true, 2, func(*cluster) {}, "empty at4", ""},
		{"the last backup is of a broken replica", true, 2, func(c *cluster) { c.saved("/hourly", 9, data(1, 0, 0)).Unready = "1" }, "at3 empty", ""},
		{"a survivor that the set has yet to adopt", true, 1, func(c *cluster) {
			c.write(func(_ *state.Snapshot, changes *object.Changeset) {
				found := c.volume(1).Clone().(*object.PersistentVolume)
				found.Spec.Of, found.Spec.Found = object.Ref{}, true
				changes.Update(c.volume(1), found)
			})
		}, "waits n1", ""},
		{"a replica from before the restore of the other", true, 1, func(c *cluster) {
			c.found("n2", data(0, 1, 0))
			c.write(func(_ *state.Snapshot, changes *object.Changeset) {
				restored := c.volume(1).Clone().(*object.PersistentVolume)
				restored.Spec.Source, restored.Spec.Restoration = data(1, 1, 10), &object.Restoration{Backup: &c.survey["/nightly"].Copies[1]}
				changes.Update(c.volume(1), restored)
			})
		}, "waits n1", "empty n1"},
		{"a replica that has moved", true, 2, func(c *cluster) { c.found("n2", data(0, 1, 0)) }, "n2 empty", ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c := newCluster(t, tc.replicated)
			c.saved("/nightly", 3, data(0, 0, 0))
			c.saved("/nightly", 4, data(1, 0, 0))
			tc.since(c)
			c.write(func(v *state.Snapshot, changes *object.Changeset) {
				for member := range tc.lost {
					changes.Update(c.volume(member), datasource.Lose(v, c.volume(member), at(12)))
				}
			})
			c.write(func(v *state.Snapshot, changes *object.Changeset) {
				for _, d := range datasource.New(v, c.survey, at(12)).ChooseAll() {
					d.Write(changes)
				}
			})
			if got := c.outcome(); got != tc.want {
				t.Fatalf("got %q, want %q: %+v", got, tc.want, c.volume(0).Spec.Restoration)
			}
			if tc.decided == "" {
				return
			}
			d, err := datasource.New(c.store.Snapshot(), c.survey, at(13)).Choose(c.volume(0), &plan.DataRequest{Volume: c.volume(0).Ref()})
			if err != nil {
				t.Fatal(err)
			}
			if p := datasource.Describe(d); p.Volumes[0].Waits == "" {
				t.Errorf("the plan has no warning: %+v", p)
			}
			c.write(func(_ *state.Snapshot, changes *object.Changeset) { d.Write(changes) })
			if got := c.outcome(); got != tc.decided {
				t.Errorf("after the decision, got %q, want %q", got, tc.decided)
			}
		})
	}
}

func TestStoreThatNoBlockCovers(t *testing.T) {
	c := newCluster(t, false)
	c.write(func(v *state.Snapshot, changes *object.Changeset) {
		x := c.volume(0)
		changes.Update(x, datasource.Lose(v, x, at(12)))
		changes.SetStatus(x, &object.PersistentVolumeStatus{Backup: c.saved("/former", 3, data(0, 0, 0))})
	})
	_, err := datasource.New(c.store.Snapshot(), c.survey, at(13)).Choose(c.volume(0), &plan.DataRequest{Volume: c.volume(0).Ref()})
	if err == nil || !strings.Contains(err.Error(), "has a backup in /former") {
		t.Errorf("got %v", err)
	}
}
