package scripts

import (
	"path/filepath"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/berthdev/berth/cluster/clustertest"
	"github.com/berthdev/berth/cluster/consensus"
)

func TestPlansThatAreTooLarge(t *testing.T) {
	t.Parallel()
	o := clustertest.Options{Masters: 1, Nodes: 1, PlanLimit: 64 << 10, ElectionTimeout: consensus.DefaultElectionTimeout}
	w := &scriptWorld{t: t, c: clustertest.Start(t, o)}
	testscript.Run(t, testscript.Params{
		Files: []string{"testdata/faults/too_large.txtar"},
		Setup: func(e *testscript.Env) error {
			e.Setenv("HOME", filepath.Join(e.WorkDir, "home"))
			e.Setenv("BERTH_PIN_IMAGES", "cluster")
			return nil
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){"as": w.as, "code": exitsWith},
	})
}
