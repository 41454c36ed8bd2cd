package clusters

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/timing"
	"github.com/berthdev/berth/cmd/internal/e2e/lab"
)

// TestReconnectDrill cuts all nodes off from the masters. No request may fail and no pod may restart, whether the nodes
// return before or after the masters have given them up.
//
//tier:drill 8m
func TestReconnectDrill(t *testing.T) {
	t.Parallel()
	s := startDrillSite(t, lab.Options{}, "")
	web := watchService(s, "web", 3)
	s.recordings[throughBalancer] = s.Client.StartReads(labSite)
	s.fault = time.Now()
	for _, cut := range []struct {
		length time.Duration
		lost   int
	}{
		{timing.NodeTimeout, 0},
		{timing.MassSilenceFactor * timing.NodeTimeout, len(s.Machines)},
	} {
		s.note("all nodes are cut off")
		for _, m := range s.Machines {
			agentCut.inject(m)
		}
		time.Sleep(cut.length + 2*timing.Heartbeat)
		s.Machines[0].Await(fmt.Sprintf("[ $(berth get nodes | grep -cw lost) = %d ]", cut.lost))
		s.note("all nodes return")
		for _, m := range s.Machines {
			agentCut.lift(m)
		}
		time.Sleep(timing.HoldDown + 2*timing.Heartbeat) // a late reaction counts, too
	}
	web.check()
	if failed := s.recordings[throughBalancer].Stop().Failed(); len(failed) > 0 {
		t.Errorf("%d requests have failed at the balancer", len(failed))
	}
}

// TestBrokenNodeDrill crashes a pod on a node that cannot restart it, but continues to report.
//
//tier:drill 2m
func TestBrokenNodeDrill(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]machineFault{"disk_full": fullDisk(nodeData), "disk_hung": hungDisk(nodeData)} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startDrillSite(t, lab.Options{Disk: fault.disk}, "")
			victim, url := s.Machines[2], s.serviceURL("web")
			s.fault = s.note("the disk fails, and the pod crashes")
			fault.inject(victim)
			defer fault.lift(victim)
			victim.Run("kill -KILL $(pgrep -xo whoami)")
			var results lab.Results
			s.Eventually("three pods answer", func() error {
				results = append(results, s.Machines[0].Client().Get(url))
				if got := distinctAnswers(results); len(got) < 3 {
					return fmt.Errorf("only %q have answered", got)
				}
				return nil
			})
			s.note("three pods answer")
			onVictim := func(answer string) bool { return strings.Contains(answer, "node="+victim.Name) }
			if slices.ContainsFunc(distinctAnswers(results), onVictim) {
				t.Error("the fault has not kept the node from restarting the pod")
			}
		})
	}
}
