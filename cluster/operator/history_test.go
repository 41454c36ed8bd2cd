package operator_test

import (
	"bytes"
	"context"
	"io"
	"sync/atomic"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/clustertest"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/operator"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/hcl"
)

const typeWithVolumes = `
variable "replicas" { default = 1 }
variable "primary" {}
variable "ready" {}

stateful_set "members" {
  pod {
    container "db" {
      image = "db:1"
      mount "data" { path = "/data" }
    }
    volume "data" { size = "1Mi" }
  }
}
volume "dumps" { size = "1Mi" }
`

// TestHistory checks that each kind of restore calls the controller with a history that it has not seen before.
func TestHistory(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, clustertest.Options{Masters: 1, Nodes: 1, Agents: true, Types: &hcl.Types{}})
	ctx, admin := t.Context(), c.Client()
	var cs object.Changeset
	cs.Create(&object.ResourceType{Meta: object.Meta{Kind: object.KindResourceType, Name: "db"}, Spec: object.ResourceTypeSpec{
		Source: "./db", Files: map[string]string{"main.hcl": typeWithVolumes}, Controller: "operator", Controls: []string{"primary", "ready"}}})
	if _, err := c.Propose(ctx, cs); err != nil {
		t.Fatal(err)
	}
	create(t, c, shopDB)
	var last atomic.Pointer[string]
	start(t, c, func(_ context.Context, db *operator.Instance[database]) error {
		if p := db.Member("members", 0); p != nil && p.Status.Ready {
			last.Store(&db.History)
		}
		return nil
	})
	seen := map[string]bool{}
	changes := func(after string) {
		t.Helper()
		c.Eventually("the history is new after "+after, func() bool { return last.Load() != nil && !seen[*last.Load()] })
		seen[*last.Load()] = true
	}
	if changes("the start"); !seen[""] {
		t.Fatalf("nothing was restored, but the history is %q", *last.Load())
	}
	var saved bytes.Buffer
	if _, err := admin.SaveSnapshot(ctx, &saved); err != nil {
		t.Fatal(err)
	}

	data := object.Ref{Kind: object.KindVolume, Namespace: shopDB.Namespace, Name: "shop-members-0-data"}
	for _, do := range []string{object.VolumeSnapshot, object.VolumeRestore, object.VolumeRestore} {
		id, err := admin.StartVolumeTask(ctx, data, object.VolumeTask{Do: do, Snapshot: "monday"})
		if err == nil {
			_, err = admin.AwaitVolumeTask(ctx, data, id, func(string) {})
		}
		if err != nil {
			t.Fatal(err)
		}
		if do == object.VolumeRestore {
			changes("a restore in place")
		}
	}

	dumps, _ := state.Find[*object.PersistentVolume](c.Snapshot(), object.Ref{Kind: object.KindVolume, Namespace: shopDB.Namespace, Name: "shop-dumps"})
	replaced := dumps.Clone().(*object.PersistentVolume)
	replaced.Spec.Source.Restored = time.Now().UTC()
	cs = object.Changeset{}
	cs.Update(dumps, replaced)
	if _, err := c.Propose(ctx, cs); err != nil {
		t.Fatal(err)
	}
	changes("the loss of a volume that no pod mounts")

	if err := admin.RestoreSnapshot(ctx, func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(saved.Bytes())), nil }); err != nil {
		t.Fatal(err)
	}
	changes("a restore of the state")
}
