package scripts

import (
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/berthdev/berth/cluster/clustertest"
	"github.com/berthdev/berth/cluster/controller"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// cannotCreatePods is a controller whose changes are refused whenever they create a pod.
type cannotCreatePods struct{ controller.Controller }

func (c cannotCreatePods) Reconcile(v *state.Snapshot, key object.Ref, now time.Time) (controller.Result, error) {
	r, err := c.Controller.Reconcile(v, key, now)
	if slices.ContainsFunc(r.Changes.Changes, func(x object.Change) bool { return x.Op == object.OpCreate && x.Ref.Kind == object.KindPod }) {
		r.Changes.Changes = append(r.Changes.Changes, object.Change{Op: object.OpCreate, Ref: object.Ref{Kind: object.KindPod, Namespace: key.Namespace, Name: "fault"}})
	}
	return r, err
}

func TestRefusedWritesAreShown(t *testing.T) {
	t.Parallel()
	controllers := controller.All()
	for i, c := range controllers {
		if c.Name() == "replica_set" {
			controllers[i] = cannotCreatePods{c}
		}
	}
	w := &scriptWorld{t: t, c: clustertest.Start(t, clustertest.Options{Masters: 1, Nodes: 1, Controllers: controllers})}
	testscript.Run(t, testscript.Params{
		Files: []string{"testdata/faults/refused.txtar"},
		Setup: func(e *testscript.Env) error {
			e.Setenv("HOME", filepath.Join(e.WorkDir, "home"))
			e.Setenv("BERTH_PIN_IMAGES", "cluster")
			return nil
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){"as": w.as, "code": exitsWith, "soon": soon, "sub": substitute},
	})
}
