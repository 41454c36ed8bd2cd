package agent_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/agent"
	"github.com/berthdev/berth/node/fake"
)

var dataRef = object.Ref{Kind: object.KindVolume, Namespace: "default", Name: "db-0-data"}

// keepVolume gives the node a volume to look after.
func (m *masters) keepVolume(size object.Bytes) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.format = object.Format
	m.store(&object.PersistentVolume{Meta: object.Meta{Kind: object.KindVolume, Namespace: dataRef.Namespace, Name: dataRef.Name},
		Spec: object.PersistentVolumeSpec{Size: size, Node: "n1", Source: object.VolumeSource{ID: "default.db-0-data.1"}}})
}

func (m *masters) editVolume(change func(*object.PersistentVolumeSpec)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	c := m.storage[dataRef].Clone().(*object.PersistentVolume)
	change(&c.Spec)
	m.store(c)
}

func (m *masters) volumeData() (object.VolumeData, int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.storage[dataRef].(*object.PersistentVolume).Status.Data, len(m.measured)
}

func TestVolumesAreMeasured(t *testing.T) {
	inBubble(t, fake.Script{}, func(w *world) {
		w.m.mu.Lock()
		w.m.format = 1
		w.m.mu.Unlock()
		tpl, bind := member("default.db-0-data.1")
		ref := w.m.create("db-0", tpl, bind)
		w.m.wait(t, ref, time.Minute, "ready", ready)
		time.Sleep(5 * time.Minute)
		if s := w.m.nodeStatus(); s.Room != nil {
			t.Errorf("masters of the first format are told of room: %v", s.Room)
		}
		w.m.keepVolume(100 << 20)
		time.Sleep(time.Minute)
		if is, n := w.m.volumeData(); is.Used != 0 || is.Measured.IsZero() || n != 1 {
			t.Errorf("%d reports, %+v", n, is)
		}
		if s := w.m.nodeStatus(); s.Room[object.DefaultClass] == 0 || len(s.Trouble) > 0 {
			t.Errorf("room %v, trouble %v", s.Room, s.Trouble)
		}
		dir, _ := w.source(ref)
		write := func(name string, size int) {
			t.Helper()
			synctest.Wait() // a measurement that is due now would see a part of the file
			if err := os.WriteFile(filepath.Join(dir, name), make([]byte, size), 0o600); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Minute)
		}
		write("rows", 50<<20)
		if is, n := w.m.volumeData(); is.Used < 50<<20 || n != 2 {
			t.Errorf("%d reports, %+v", n, is)
		}
		write("few", 4<<10)
		if _, n := w.m.volumeData(); n != 2 {
			t.Errorf("%d reports: a small change is no entry of the masters' log", n)
		}
		w.m.mu.Lock()
		c := &object.VolumeClass{Meta: object.Meta{Kind: object.KindVolumeClass, Name: "fast"}, Spec: object.VolumeClassSpec{Directory: &object.DirectoryStorage{Path: "/nowhere"}}}
		w.m.store(c)
		w.m.mu.Unlock()
		time.Sleep(time.Minute)
		if s := w.m.nodeStatus(); !strings.Contains(s.Trouble["fast"], "does not exist on this node") {
			t.Errorf("%v", s.Trouble)
		}
	})
}

func TestATaskWaitsForTheNodesOwnWriters(t *testing.T) {
	inBubble(t, fake.Script{}, func(w *world) {
		w.m.keepVolume(100 << 20)
		tpl, bind := member("default.db-0-data.1")
		ref := w.m.create("db-0", tpl, bind)
		w.m.wait(t, ref, time.Minute, "ready", ready)
		w.m.editVolume(func(s *object.PersistentVolumeSpec) {
			s.Task = &object.VolumeTask{ID: "1", Do: object.VolumeSnapshot, Snapshot: "first", Granted: true, Asked: time.Now()}
		})
		time.Sleep(time.Minute)
		if is, _ := w.m.volumeData(); is.Done != "" {
			t.Fatalf("the task ran beside a writer: %+v", is)
		}
		w.m.remove(ref)
		time.Sleep(time.Minute)
		if is, _ := w.m.volumeData(); is.Done != "1" || len(is.Snapshots) != 1 {
			t.Errorf("after the writer has ended: %+v", is)
		}
	})
}

func TestVolumeTasks(t *testing.T) {
	inBubble(t, fake.Script{}, func(w *world) {
		w.m.keepVolume(100 << 20)
		dir := filepath.Join(w.dir, "data", "default.db-0-data.1")
		if err := os.MkdirAll(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, "rows"), []byte("1"), 0o600); err != nil {
			t.Fatal(err)
		}
		ask := func(id, do, snapshot string, granted bool) object.VolumeData {
			t.Helper()
			w.m.editVolume(func(s *object.PersistentVolumeSpec) {
				s.Task = &object.VolumeTask{ID: id, Do: do, Snapshot: snapshot, Granted: granted, Asked: time.Now()}
			})
			time.Sleep(time.Minute)
			is, _ := w.m.volumeData()
			return is
		}
		if is := ask("1", object.VolumeSnapshot, "first", false); is.Done != "" || len(is.Snapshots) > 0 {
			t.Errorf("it began before it was granted: %+v", is)
		}
		is := ask("1", object.VolumeSnapshot, "first", true)
		if is.Done != "1" || is.Trouble != "" || len(is.Snapshots) != 1 || is.Snapshots[0].Name != "first" {
			t.Errorf("%+v", is)
		}
		if is = ask("2", object.VolumeRestore, "none", true); is.Done != "2" || is.Trouble != "restore failed: there is no snapshot none" {
			t.Errorf("%+v", is)
		}
		w.stop()
		w.start()
		time.Sleep(time.Minute)
		if again, _ := w.m.volumeData(); again.Trouble != is.Trouble || again.Done != "2" {
			t.Errorf("after a restart: %+v", again)
		}
		// Masters that were restored do not know that it was done.
		if is = ask("3", object.VolumeForget, "first", true); is.Done != "3" || len(is.Snapshots) != 0 || is.Trouble != "" {
			t.Errorf("%+v", is)
		}
		w.m.mu.Lock()
		c := w.m.storage[dataRef].Clone().(*object.PersistentVolume)
		c.Status.Data = object.VolumeData{}
		w.m.store(c)
		w.m.mu.Unlock()
		time.Sleep(time.Minute)
		if is, _ = w.m.volumeData(); is.Done != "3" || is.Measured.IsZero() {
			t.Errorf("%+v", is)
		}
		if is = ask("4", object.VolumePurge, "", true); is.Done != "4" || is.Trouble != "" {
			t.Errorf("%+v", is)
		}
		if _, err := os.Stat(dir); !os.IsNotExist(err) {
			t.Errorf("%v", err)
		}
	})
}

// grows is storage that notes to which sizes volumes grow, and refuses the first time.
type grows struct {
	agent.Storage
	mu    sync.Mutex
	sizes []object.Bytes
}

func (g *grows) Grow(_ context.Context, _ *object.VolumeSource, size object.Bytes) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.sizes = append(g.sizes, size)
	if len(g.sizes) == 2 {
		return errors.New("the disk is full")
	}
	return nil
}

func (g *grows) Measure(context.Context, *object.VolumeSource) (object.VolumeData, error) {
	return object.VolumeData{Used: 1 << 20, Measured: time.Now()}, nil
}

func TestEnforcedVolumesGrow(t *testing.T) {
	inBubble(t, fake.Script{}, func(w *world) {
		w.stop()
		g := &grows{Storage: w.data}
		w.data = g
		w.start()
		w.m.keepVolume(1 << 30)
		w.m.editVolume(func(s *object.PersistentVolumeSpec) { s.Source.Enforced = true })
		time.Sleep(time.Minute)
		w.m.editVolume(func(s *object.PersistentVolumeSpec) { s.Size = 2 << 30 })
		time.Sleep(5 * time.Second)
		if is, _ := w.m.volumeData(); is.Trouble != "it cannot grow to 2Gi: the disk is full" {
			t.Errorf("%+v", is)
		}
		time.Sleep(time.Minute)
		if is, _ := w.m.volumeData(); is.Trouble != "" {
			t.Errorf("%+v", is)
		}
		g.mu.Lock()
		defer g.mu.Unlock()
		if want := []object.Bytes{1 << 30, 2 << 30, 2 << 30}; !slices.Equal(g.sizes, want) {
			t.Errorf("grown to %v, want %v", g.sizes, want)
		}
	})
}

func TestErasedVolumeIsReported(t *testing.T) {
	inBubble(t, fake.Script{}, func(w *world) {
		w.m.keepVolume(100 << 20)
		w.m.mu.Lock()
		used := w.m.storage[dataRef].Clone().(*object.PersistentVolume)
		used.Status.InUse = time.Now()
		w.m.store(used)
		w.m.mu.Unlock()
		time.Sleep(time.Minute)
		if is, _ := w.m.volumeData(); !strings.Contains(is.Trouble, "its data is missing") {
			t.Errorf("%+v", is)
		}
	})
}

// A volume that starts empty gets its new source and its new status in two events, and may be measured between them.
func TestVolumeThatStartsEmptyIsNotErased(t *testing.T) {
	inBubble(t, fake.Script{}, func(w *world) {
		w.m.keepVolume(100 << 20)
		setInUse := func(since time.Time) {
			w.m.mu.Lock()
			defer w.m.mu.Unlock()
			x := w.m.storage[dataRef].Clone().(*object.PersistentVolume)
			x.Status.InUse = since
			w.m.store(x)
		}
		await := func(erased bool) time.Duration {
			began := time.Now()
			for range time.Tick(100 * time.Millisecond) {
				if is, _ := w.m.volumeData(); (is.Trouble != "") == erased || time.Since(began) > time.Minute {
					break
				}
			}
			return time.Since(began)
		}
		setInUse(time.Now())
		await(true)
		setInUse(time.Time{})
		if took := await(false); took > 5*time.Second {
			t.Errorf("its data is reported as missing for %s", took)
		}
	})
}
