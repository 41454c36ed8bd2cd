package controller

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

func (w *world) volume(name string) *object.PersistentVolume {
	x, _ := state.Find[*object.PersistentVolume](w.view(), ref(object.KindVolume, name))
	return x
}

// requestVolumeTask has a volume's node do something, as the API writes it.
func (w *world) requestVolumeTask(volume, do, snapshot string) string {
	id := fmt.Sprintf("%s-%s-%d", do, snapshot, w.now.Unix())
	edit(w, ref(object.KindVolume, volume), func(x *object.PersistentVolume) {
		x.Spec.Task = &object.VolumeTask{ID: id, Do: do, Snapshot: snapshot, Asked: w.now}
	})
	return id
}

// The member that writes a volume stops for a task, and starts again by itself, whether the task
// was carried out, failed or was taken back. The other members go on.
func TestTaskOfAVolume(t *testing.T) {
	for _, snapshot := range []string{"good", "fails", "withdrawn"} {
		for _, do := range []string{object.VolumeSnapshot, object.VolumeRestore} {
			t.Run(do+" "+snapshot, func(t *testing.T) {
				w := startedSet(t)
				before := w.pod("db-1").Created
				id := w.requestVolumeTask("db-1-data", do, snapshot)
				if snapshot == "withdrawn" {
					w.runUntilIdle()
					edit(w, ref(object.KindVolume, "db-1-data"), func(x *object.PersistentVolume) { x.Spec.Task = nil })
				}
				w.until("the member runs again", func(*state.Snapshot) bool {
					if strings.Contains(w.members(), "0 ok:1 n1!") || strings.Contains(w.members(), "2 ok:1 n3!") {
						t.Fatalf("others stopped, too: %s", w.members())
					}
					p := w.pod("db-1")
					return p != nil && p.Created != before && p.Status.Ready
				})
				if d := w.volume("db-1-data").Status.Data; snapshot != "withdrawn" && (d.Done != id || (d.Trouble != "") != (snapshot == "fails")) {
					t.Errorf("data: %+v", d)
				}
				w.waitForMembers(three)
				w.assertIdle()
			})
		}
	}
}

// To forget a snapshot nothing has to stop.
func TestForgetStopsNothing(t *testing.T) {
	w := startedSet(t)
	w.watch = func(*state.Snapshot) {
		if w.members() != three {
			t.Fatalf("members are %s", w.members())
		}
	}
	id := w.requestVolumeTask("db-1-data", object.VolumeForget, "old")
	w.until("it is done", func(*state.Snapshot) bool { return w.volume("db-1-data").Status.Data.Done == id })
}

// A pod that only reads goes on during a copy, and begins again with data that is put back.
func TestReadersOfRestoredData(t *testing.T) {
	w := newWorld(t, 2)
	w.put(&object.PersistentVolume{Meta: object.Meta{Kind: object.KindVolume, Namespace: "default", Name: "files"}, Spec: object.PersistentVolumeSpec{Size: 1 << 30}})
	w.waitForPhase(w.commit(one(web("ok:1", 1, func(d *object.Deployment) {
		d.Spec.Pod.Containers[0].Mounts = []object.Mount{{Volume: "files", Path: "/files", ReadOnly: true}}
		d.Spec.Pod.Volumes = []object.Volume{{Name: "files", Volume: "files"}}
	}))), object.RevisionHealthy)
	w.passTime(time.Minute)
	before := w.livePods("web")["ok:1"][0]
	created := w.pod(before).Created
	for _, do := range []string{object.VolumeSnapshot, object.VolumeRestore} {
		id := w.requestVolumeTask("files", do, "a")
		w.until(do, func(*state.Snapshot) bool { return w.volume("files").Status.Data.Done == id })
		w.passTime(time.Minute)
		p := w.pod(w.livePods("web")["ok:1"][0])
		if same := p.Name == before && p.Created == created; same != (do == object.VolumeSnapshot) || !p.Status.Ready {
			t.Errorf("after %s the reader is the same: %v\n%s", do, same, w.dump())
		}
	}
}

// What nothing would start again runs to its end before a task begins.
func TestTaskWaitsForRunsOfJobs(t *testing.T) {
	w := newWorld(t, 1)
	w.put(&object.PersistentVolume{Meta: object.Meta{Kind: object.KindVolume, Namespace: "default", Name: "files"}, Spec: object.PersistentVolumeSpec{Size: 1 << 30}})
	job := &object.Job{Meta: object.Meta{Kind: object.KindJob, Namespace: "default", Name: "work", Stack: "shop"}}
	object.SetDefaults(&job.Spec)
	job.Spec.Pod = template("long:1")
	job.Spec.Pod.Containers[0].Mounts = []object.Mount{{Volume: "files", Path: "/files"}}
	job.Spec.Pod.Volumes = []object.Volume{{Name: "files", Volume: "files"}}
	n := w.commit(one(job))
	w.passTime(10 * time.Second)
	id := w.requestVolumeTask("files", object.VolumeSnapshot, "a")
	w.passTime(time.Minute)
	if x := w.volume("files"); x.Spec.Task.Granted {
		t.Fatalf("the task began while a run wrote the volume: %s", w.dump())
	}
	w.waitForPhase(n, object.RevisionHealthy)
	w.until("the copy", func(*state.Snapshot) bool { return w.volume("files").Status.Data.Done == id })
}

// A destroyed volume leaves its name at once, can have it back, and goes for good in the end.
func TestDestroyedVolume(t *testing.T) {
	w := startedSet(t)
	w.waitForPhase(w.commit(one(db("ok:1", 2))), object.RevisionHealthy)
	w.passTime(time.Minute)
	was := w.volume("db-2-data")
	destroy := func() {
		edit(w, was.Ref(), func(x *object.PersistentVolume) { x.Spec.Destroyed, x.Spec.Until = w.now, w.now.Add(72*time.Hour) })
		w.passTime(time.Minute)
		if w.volume("db-2-data") != nil {
			t.Fatalf("it has its name still: %s", w.dump())
		}
	}
	former := func() *object.PersistentVolume {
		for x := range state.All[*object.PersistentVolume](w.view(), object.KindVolume) {
			if x.Spec.Was == "db-2-data" {
				return x
			}
		}
		return nil
	}
	back := func() {
		edit(w, former().Ref(), func(x *object.PersistentVolume) { x.Spec.Destroyed, x.Spec.Until = time.Time{}, time.Time{} })
		w.passTime(time.Minute)
	}
	destroy()
	back()
	if now := w.volume("db-2-data"); now == nil || now.Spec.Source.ID != was.Spec.Source.ID || now.Status.InUse.IsZero() {
		t.Fatalf("it is not there again: %s", w.dump())
	}
	destroy()
	w.waitForPhase(w.commit(one(db("ok:1", 3))), object.RevisionHealthy) // with a new volume of that name
	if now := w.volume("db-2-data"); now == nil || now.Spec.Source.ID == was.Spec.Source.ID {
		t.Fatalf("the new member has destroyed data: %s", w.dump())
	}
	back()
	if x := former(); x == nil || x.Spec.Destroyed.IsZero() {
		t.Fatalf("two volumes have one name: %s", w.dump())
	}
	w.passTime(100 * time.Hour)
	if x := former(); x != nil {
		t.Fatalf("it is still there: %s", w.dump())
	}
	w.waitForMembers(three)
	w.assertIdle()
}

// A daemon set's volumes stay on their nodes, and are kept when the set is deleted.
func TestVolumesOfADaemonSet(t *testing.T) {
	w := newWorld(t, 3)
	data := func(d *object.DaemonSet) { d.Spec.Pod.Volumes = []object.Volume{{Name: "state", Size: 1 << 30}} }
	w.waitForPhase(w.commit(one(daemon("ok:1", data))), object.RevisionHealthy)
	ids := map[string]string{}
	for x := range w.view().VolumesOf(ref(object.KindDaemonSet, "logs")) {
		ids[x.Spec.Node] = x.Spec.Source.ID
	}
	if len(ids) != 3 {
		t.Fatalf("volumes on %v", ids)
	}
	w.waitForPhase(w.commit(one(daemon("ok:2", data))), object.RevisionHealthy)
	w.passTime(time.Minute)
	for x := range w.view().VolumesOf(ref(object.KindDaemonSet, "logs")) {
		if ids[x.Spec.Node] != x.Spec.Source.ID {
			t.Errorf("%s has another volume after a roll", x.Spec.Node)
		}
	}
	w.waitForPhase(w.commit([]object.Object{}), object.RevisionHealthy)
	w.passTime(100 * time.Hour)
	if n := w.view().Count(object.KindVolume); n != 3 {
		t.Errorf("%d volumes are left: %s", n, w.dump())
	}
	w.assertIdle()
}

// A deployment that writes a volume alone stops its old pod before it starts the next one, also
// if it is put back, and waits for a node that is cut off.
func TestDeploymentThatWritesAVolume(t *testing.T) {
	w := newWorld(t, 3)
	w.put(&object.VolumeClass{Meta: object.Meta{Kind: object.KindVolumeClass, Name: "nas"}, Spec: object.VolumeClassSpec{NFS: &object.NFSStorage{Server: "nas.example", Path: "/export"}, Retain: object.DefaultRetain}})
	w.put(&object.PersistentVolume{Meta: object.Meta{Kind: object.KindVolume, Namespace: "default", Name: "files"}, Spec: object.PersistentVolumeSpec{Size: 1 << 30, Class: "nas"}})
	writes := func(d *object.Deployment) {
		d.Spec.Pod.Containers[0].Mounts = []object.Mount{{Volume: "files", Path: "/files"}}
		d.Spec.Pod.Volumes = []object.Volume{{Name: "files", Volume: "files"}}
	}
	w.watch = func(v *state.Snapshot) {
		n := 0
		for p := range v.PodsMounting(ref(object.KindVolume, "files")) {
			if p.Spec.Node != "" && (!p.Terminal() || p.Holds()) {
				n++
			}
		}
		if n > 1 {
			t.Fatalf("%d pods write it: %s", n, w.dump())
		}
	}
	w.waitForPhase(w.commit(one(web("ok:1", 1, writes))), object.RevisionHealthy)
	w.waitForPhase(w.commit(one(web("ok:2", 1, writes))), object.RevisionHealthy)
	w.waitForPhase(w.commit(one(web("crash:3", 1, writes))), object.RevisionReverted)
	w.passTime(time.Minute)
	names := w.livePods("web")["ok:2"]
	if len(names) != 1 {
		t.Fatalf("pods: %v", w.livePods("web"))
	}
	node := w.pod(names[0]).Spec.Node
	w.setNodeLost(node, true)
	w.passTime(time.Hour)
	for p := range w.view().PodsMounting(ref(object.KindVolume, "files")) {
		if p.Status.Ready {
			t.Fatalf("%s runs although another one may: %s", p.Name, w.dump())
		}
	}
	w.remove(node)
	w.until("a pod elsewhere", func(*state.Snapshot) bool {
		l := w.livePods("web")["ok:2"]
		return len(l) == 1 && w.pod(l[0]).Status.Ready
	})
	w.assertIdle()
}
