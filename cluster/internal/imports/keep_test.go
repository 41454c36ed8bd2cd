package imports

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// world is a state with nodes that store what they are given, unless their disks are full.
type world struct {
	Service
	t     *testing.T
	mu    sync.Mutex
	state *state.Store
	now   time.Time
	full  string

	dropped string // the namespace of the image that a node has dropped last
}

var image = "sha256:" + strings.Repeat("a", 64)

// newWorld returns nodes in some zones. The first has an image of the default namespace.
func newWorld(t *testing.T, zones ...string) *world {
	w := &world{t: t, state: state.New(), now: time.Unix(1e9, 0)}
	w.Service = Service{State: w.state.Snapshot, Propose: w.propose, Nodes: w, Now: func() time.Time { return w.now }, Log: slog.New(slog.DiscardHandler)}
	w.Format = func() int { return object.Format }
	w.write(func(v *state.Snapshot, c *object.Changeset) {
		for i, zone := range zones {
			c.Create(&object.Node{
				Meta:   object.Meta{Kind: object.KindNode, Name: fmt.Sprint("n", i+1), Labels: map[string]string{"zone": zone}},
				Status: object.NodeStatus{Condition: object.NodeReady, Attributes: map[string]string{"containerd": "2", object.FormatAttribute: "4"}},
			})
		}
	})
	w.add(image)
	return w
}

func (w *world) add(digest string) {
	spec := object.ImageRecordSpec{Namespace: "default", Digest: digest, Import: &object.ImageImport{
		Repository: "docker.io/library/web", Tags: []string{"docker.io/library/web:1"}, Nodes: []string{"n1"}, Blobs: []object.ImageBlob{{Digest: digest, Size: 10, DiffID: digest}},
	}}
	w.write(func(v *state.Snapshot, c *object.Changeset) { Record(v, c, []object.ImageRecordSpec{spec}) })
	w.report("n1", func(s *object.NodeStatus) { s.Images = append(s.Images, object.PresentImage(digest)) })
}

func (w *world) propose(_ context.Context, _ string, build func(*state.Snapshot, *object.Changeset) error) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	v, c := w.State(), object.Changeset{Author: "test", Time: w.now}
	if err := build(v, &c); err != nil || c.Empty() {
		return err
	}
	_, err := w.state.Apply(v.Index()+1, c)
	return err
}

func (w *world) write(build func(*state.Snapshot, *object.Changeset)) {
	if err := w.propose(w.t.Context(), "", func(v *state.Snapshot, c *object.Changeset) error { build(v, c); return nil }); err != nil {
		w.t.Error(err)
	}
}

func (w *world) report(node string, edit func(*object.NodeStatus)) {
	w.write(func(v *state.Snapshot, c *object.Changeset) {
		was, _ := state.Find[*object.Node](v, object.Ref{Kind: object.KindNode, Name: node})
		next := *was
		edit(&next.Status)
		c.UpdateStatus(was, &next)
	})
}

func (w *world) Store(_ context.Context, node string, c object.ImageCopy, _ io.Reader) error {
	if node == w.full {
		return errors.New("the disk is full")
	}
	w.report(node, func(s *object.NodeStatus) { s.Images = []string{object.PresentImage(c.Image.Digest)} })
	return nil
}

func (w *world) Load(context.Context, string, io.Reader) error { return errors.ErrUnsupported }

func (w *world) Drop(_ context.Context, _ string, image object.ImageRecordSpec) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.dropped = image.Namespace
	return nil
}

func (w *world) deploy() {
	w.write(func(_ *state.Snapshot, c *object.Changeset) {
		d := &object.Deployment{Meta: object.Meta{Kind: object.KindDeployment, Namespace: "default", Name: "web"}}
		d.Spec.Pod.Containers = []object.Container{{Name: "web", Image: "web@" + image}}
		c.Create(d)
	})
}

func (w *world) wantCopies(want ...string) {
	w.t.Helper()
	w.replicate(w.t.Context(), map[object.Ref]time.Time{})
	if got := w.State().ImageRecord("default", "@"+image).Spec.Import.Nodes; !slices.Equal(got, want) {
		w.t.Errorf("the copies are on %v, want %v", got, want)
	}
}

func TestCopiesAreReplacedInOtherZones(t *testing.T) {
	w := newWorld(t, "a", "a", "b", "c", "d")
	w.full = "n5"
	w.wantCopies("n1", "n3", "n4")
	w.report("n3", func(s *object.NodeStatus) { s.Condition = object.NodeLost })
	w.wantCopies("n1", "n2", "n4")
	w.full = "n4"
	w.report("n4", func(s *object.NodeStatus) { s.Images = nil }) // it has a new disk
	w.wantCopies("n1", "n2", "n5")
}

func TestTheLastCopyHoldsItsNode(t *testing.T) {
	w := newWorld(t, "a", "a")
	w.now = w.now.Add(2 * freshTime)
	w.wantCopies("n1")
	if err := CheckRemoval(w.State(), []string{"n1"}); err != nil {
		t.Errorf("with an unused image: %v", err)
	}
	w.deploy()
	if err := CheckRemoval(w.State(), []string{"n1"}); !object.IsCode(err, object.CodeConflict) {
		t.Errorf("with the last copy: %v", err)
	}
	w.wantCopies("n1", "n2")
	if err := CheckRemoval(w.State(), []string{"n1"}); err != nil {
		t.Errorf("with another copy: %v", err)
	}
}

func TestOnlyUnusedRecordsWithoutATagExpire(t *testing.T) {
	w := newWorld(t, "a")
	w.deploy()
	w.add("sha256:" + strings.Repeat("b", 64))
	w.add("sha256:" + strings.Repeat("c", 64))
	for _, want := range []string{"abc", "ac"} {
		w.now = w.now.Add(untaggedTime - time.Hour)
		if err := w.keeper().collect(t.Context()); err != nil {
			t.Fatal(err)
		}
		got := ""
		for r := range w.State().ImportedImages() {
			got += r.Name[:1]
		}
		if got != want {
			t.Errorf("the records are %s, want %s", got, want)
		}
	}
}

func TestLayersAreKnownOnlyInTheirNamespace(t *testing.T) {
	w := newWorld(t, "a")
	if own, other, all := Known(w.State(), "default"), Known(w.State(), "shop"), Known(w.State(), ""); len(own) != 1 || len(other)+len(all) > 0 {
		t.Errorf("the namespace knows %v, another %v, and the cluster %v", own, other, all)
	}
	w.report("n1", func(s *object.NodeStatus) { s.Condition = object.NodeLost })
	if own := Known(w.State(), "default"); len(own) > 0 {
		t.Errorf("without a copy, the namespace knows %v", own)
	}
}
