package clusters

import (
	"os"
	"slices"
	"testing"
	"time"

	"github.com/berthdev/berth/cmd/internal/e2e/lab"
)

// TestMachinesSpeed measures the two commands, and plans without changes. All machines share the CPUs of the host.
func TestMachinesSpeed(t *testing.T) {
	if os.Getenv("MACHINES_SPEED") == "" {
		t.Skip("make bench runs it")
	}
	t.Run("https", func(t *testing.T) {
		s := startSSHSite(t, lab.Options{}, "ledger") // the packages are installed, and the build only copies a file
		s.BalanceByHealth()
		began := time.Now()
		s.berth(initArguments(s.Machines...))
		initialized := time.Since(began)
		s.deploy()
		took := time.Since(began)
		t.Logf("three blank machines to HTTPS: %.1f s (goal: 60 s), of which berth init took %.1f s", took.Seconds(), initialized.Seconds())
		if took > time.Minute {
			t.Error("the goal is missed")
		}
	})
	t.Run("plan", func(t *testing.T) {
		s := startSSHSite(t, lab.Options{}, "ledger")
		s.berth(initArguments(s.Machines[0]))
		one := s.timeEmptyPlan()
		blocks := map[string]string{"n1": allRoles, "n2": allRoles, "n3": allRoles}
		for _, m := range s.addSpares(17) {
			blocks[m.Name] = nodeRoles
		}
		s.change("", blocks)
		twenty := s.timeEmptyPlan()
		t.Logf("a plan without changes, with 50 ms for a round trip: %.2f s for 20 machines, which is %.1f times (goal: 3) the %.2f s for one",
			twenty.Seconds(), twenty.Seconds()/one.Seconds(), one.Seconds())
		if twenty > 3*one {
			t.Error("the goal is missed")
		}
	})
}

// timeEmptyPlan returns the median of five plans from a distant workstation.
func (s *sshSite) timeEmptyPlan() time.Duration {
	var times []time.Duration
	s.workstation.WithDelay(50*time.Millisecond, func() {
		for range 5 {
			began := time.Now()
			s.berth(planMachines)
			times = append(times, time.Since(began))
		}
	})
	slices.Sort(times)
	return times[len(times)/2]
}
