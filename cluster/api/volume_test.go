package api_test

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
)

var data = object.Ref{Kind: object.KindVolume, Namespace: "default", Name: "data"}

// dataOn returns a volume on the disk of a node, written by the pod db-0.
func dataOn(node string) *object.PersistentVolume {
	return &object.PersistentVolume{Meta: object.Meta{Kind: data.Kind, Namespace: data.Namespace, Name: data.Name}, Spec: object.PersistentVolumeSpec{
		Size: 1 << 30, Node: node, Source: object.VolumeSource{ID: "id-of-data"}, Writer: object.VolumeWriter{Pod: "db-0", Created: 7},
	}}
}

func (w *world) changeVolume(change func(*object.PersistentVolume)) (*object.PersistentVolume, error) {
	return client.Update(context.Background(), w.admin(), data, func(x *object.PersistentVolume) error { change(x); return nil })
}

// Where data lies and who writes it no client can say.
func TestClientsCannotMoveAVolume(t *testing.T) {
	w := newWorld(t, "m1")
	w.write(dataOn("n1"))
	x, err := w.changeVolume(func(x *object.PersistentVolume) {
		x.Spec.Size = 2 << 30
		x.Spec.Node, x.Spec.Source.ID, x.Spec.Writer, x.Spec.Of = "n2", "another", object.VolumeWriter{}, object.Ref{Kind: object.KindStatefulSet, Name: "x"}
		x.Spec.Destroyed, x.Spec.Until = time.Now(), time.Now()
	})
	if err != nil {
		t.Fatal(err)
	}
	if want := dataOn("n1").Spec; x.Spec.Size != 2<<30 || x.Spec.Node != want.Node || x.Spec.Source != want.Source || x.Spec.Writer != want.Writer || !x.Spec.Of.IsZero() || !x.Spec.Destroyed.IsZero() {
		t.Errorf("written: %+v", x.Spec)
	}
	_, err = w.changeVolume(func(x *object.PersistentVolume) { x.Spec.Size = 1 << 20 })
	if e := wantCode(t, err, object.CodeInvalid); !strings.Contains(e.Message, "volumes do not shrink") {
		t.Errorf("%+v", e)
	}
	made := dataOn("n1")
	made.Name = "made"
	o, err := w.admin().Put(context.Background(), made)
	if err != nil || o.Object.Object.(*object.PersistentVolume).Spec.Source.ID != "" {
		t.Errorf("a client has named the data of a volume: %+v %v", o, err)
	}
}

func TestTasksOfVolumes(t *testing.T) {
	w := newWorld(t, "m1")
	w.write(dataOn("n1"))
	ask := func(do, snapshot string) (*object.PersistentVolume, error) {
		return w.changeVolume(func(x *object.PersistentVolume) {
			x.Spec.Task = &object.VolumeTask{Do: do, Snapshot: snapshot, Granted: true}
		})
	}
	for _, bad := range [][2]string{{"snapshot", "../../etc"}, {"snapshot", ""}, {"purge", "a"}, {"burn", "a"}} {
		if _, err := ask(bad[0], bad[1]); !object.IsCode(err, object.CodeInvalid) {
			t.Errorf("%q: %v", bad, err)
		}
	}
	x, err := ask(object.VolumeSnapshot, "a")
	if err != nil || x.Spec.Task.Granted || x.Spec.Task.ID == "" || x.Spec.Task.Asked.IsZero() {
		t.Fatalf("%+v %v", x.Spec.Task, err) // only the masters know whether nothing writes it
	}
	if _, err = ask(object.VolumeRestore, "a"); !object.IsCode(err, object.CodeInvalid) {
		t.Errorf("two tasks at a time: %v", err)
	}
	grant := func() {
		was := w.get(data).(*object.PersistentVolume)
		now := was.Clone().(*object.PersistentVolume)
		task := *was.Spec.Task
		task.Granted = true
		now.Spec.Task = &task
		var c object.Changeset
		c.Update(was, now)
		w.propose(c)
	}
	grant()
	withdraw := func(x *object.PersistentVolume) { x.Spec.Task = nil }
	if _, err = w.changeVolume(withdraw); !object.IsCode(err, object.CodeInvalid) {
		t.Errorf("a copy was left half made: %v", err)
	}
	if x, err = ask(object.VolumeForget, "a"); err != nil || x.Resting() {
		t.Errorf("a copy cannot be given up: %+v %v", x, err)
	}
	if _, err = w.changeVolume(withdraw); err != nil {
		t.Errorf("a task that has not begun cannot be taken back: %v", err)
	}
}

// Moves and backups rely on the row of a pod, which shows whether it may still write.
func TestADeletedPodWithASharedVolumeIsStoppedFirst(t *testing.T) {
	w := newWorld(t, "m1")
	pod := &object.Pod{
		Meta: object.Meta{Kind: object.KindPod, Namespace: "default", Name: "web-0"},
		Spec: object.PodSpec{Node: "n1", Template: "x", Volumes: []object.PodVolume{{Name: "data", Volume: "data", Shared: true}}},
	}
	w.write(dataOn("n1"), pod, readyNode("n1", "127.0.0.1:1"))
	if _, err := w.admin().Delete(t.Context(), pod.Ref(), 0); err != nil {
		t.Fatal(err)
	}
	if p, ok := w.get(pod.Ref()).(*object.Pod); !ok || !p.Spec.Stop {
		t.Errorf("the pod is %+v, and should be stopping", p)
	}
}

func TestDeletedVolumesAreDestroyed(t *testing.T) {
	w, ctx := newWorld(t, "m1"), context.Background()
	pod := &object.Pod{Meta: object.Meta{Kind: object.KindPod, Namespace: "default", Name: "db-0"}, Spec: object.PodSpec{Node: "n1", Template: "x", Volumes: []object.PodVolume{{Name: "data", Volume: "data"}}}}
	w.write(dataOn("n1"), pod, readyNode("n1", "127.0.0.1:1"))
	_, err := w.admin().Delete(ctx, data, 0)
	if e := wantCode(t, err, object.CodeForbidden); !strings.Contains(e.Message, "is in use by pod.db-0") {
		t.Errorf("%+v", e)
	}
	var c object.Changeset
	c.Delete(w.get(data))
	_, err = w.admin().Propose(ctx, c)
	wantCode(t, err, object.CodeForbidden)
	c = object.Changeset{}
	c.Delete(w.get(pod.Ref()))
	w.propose(c)
	if _, err = w.admin().Delete(ctx, data, 0); err != nil {
		t.Fatal(err)
	}
	if s := w.get(data).(*object.PersistentVolume).Spec; s.Destroyed.IsZero() || s.Until.Sub(s.Destroyed) != object.DefaultRetain.D() {
		t.Errorf("%+v", s)
	}
	_, err = w.admin().Delete(ctx, data, 0)
	wantCode(t, err, object.CodeInvalid)
	if x, err := w.changeVolume(func(x *object.PersistentVolume) { x.Spec.Destroyed = time.Time{} }); err != nil || !x.Spec.Until.IsZero() {
		t.Errorf("it cannot be had back: %+v %v", x, err)
	}
}

// Between the end of a member and the start of the next one its volume is in use, too.
func TestVolumeOfAMemberThatIsReplaced(t *testing.T) {
	w := newWorld(t, "m1")
	set := &object.StatefulSet{Meta: object.Meta{Kind: object.KindStatefulSet, Namespace: "default", Name: "db"}}
	set.Spec.Replicas, set.Spec.Pod.Volumes = 1, []object.Volume{{Name: "data", Size: 1 << 30}}
	x := dataOn("n1")
	x.Spec.Of, x.Spec.As = set.Ref(), "data"
	w.write(set, x)
	_, err := w.admin().Delete(context.Background(), data, 0)
	if e := wantCode(t, err, object.CodeForbidden); !strings.Contains(e.Message, "is in use by stateful_set.db") {
		t.Errorf("%+v", e)
	}
}

// A node goes with the data on its disk, or not at all.
func TestNodesWithData(t *testing.T) {
	w, ctx := newWorld(t, "m1"), context.Background()
	node := &object.Node{Meta: object.Meta{Kind: object.KindNode, Name: "n1"}, Status: object.NodeStatus{Condition: object.NodeLost}}
	logs := dataOn("n1")
	logs.Name, logs.Spec.Of = "logs", object.Ref{Kind: object.KindDaemonSet, Namespace: "default", Name: "logs"}
	w.write(node, dataOn("n1"), logs)
	_, err := w.admin().Delete(ctx, node.Ref(), 0)
	if e := wantCode(t, err, object.CodeForbidden); !strings.Contains(e.Message, "volume.data") || strings.Contains(e.Message, "logs") || !strings.Contains(e.Hint, "--destroy-data") {
		t.Errorf("%+v", e)
	}
	var c object.Changeset
	c.Delete(w.get(data))
	c.Delete(w.get(node.Ref()))
	if _, err := w.admin().Propose(ctx, c); err != nil {
		t.Fatal(err)
	}
	v := w.shared.store.Snapshot()
	if n := v.Count(object.KindVolume) + v.Count(object.KindNode); n != 0 {
		t.Errorf("%d objects are left", n)
	}
}

// An archive goes by any master from and to the node, and to admins only.
func TestArchivesOfSnapshots(t *testing.T) {
	w, ctx := newWorld(t, "m1", "m2"), context.Background()
	kept := make(chan string, 4)
	w.write(dataOn("n1"), readyNode("n1", w.agent("n1", func(rw http.ResponseWriter, r *http.Request) {
		s, err := object.ParseVolumeSource(r.URL.Query().Get("source"))
		if err != nil || s.ID != "id-of-data" {
			t.Errorf("asked for %s", r.URL)
		}
		if r.Method == http.MethodPut {
			b, _ := io.ReadAll(r.Body)
			kept <- r.URL.Path + " " + string(b)
			return
		}
		_, _ = io.WriteString(rw, "an archive")
	})))
	for _, addr := range w.addrs {
		c := w.at(client.Config{Addrs: []string{addr}, TLS: w.identity("ann", "admin").ClientTLS(pki.RoleMaster, "")})
		var b bytes.Buffer
		if n, err := c.ReadSnapshot(ctx, data, "a", &b); err != nil || n != 10 || b.String() != "an archive" {
			t.Errorf("%s: %q %v", addr, b.String(), err)
		}
		if err := c.WriteSnapshot(ctx, data, "b", func() (io.ReadCloser, error) { return io.NopCloser(strings.NewReader("tar")), nil }); err != nil {
			t.Fatal(err)
		}
		if got := <-kept; got != "/v1/volumes/b tar" {
			t.Errorf("%s: kept %q", addr, got)
		}
	}
	_, err := w.admin().ReadSnapshot(ctx, data, "a b", io.Discard)
	wantCode(t, err, object.CodeInvalid)
	_, err = w.as("pat", "planner").ReadSnapshot(ctx, data, "a", io.Discard)
	wantCode(t, err, object.CodeForbidden)
	_, err = w.admin().ReadSnapshot(ctx, object.Ref{Kind: object.KindVolume, Namespace: "default", Name: "none"}, "a", io.Discard)
	wantCode(t, err, object.CodeNotFound)
}
