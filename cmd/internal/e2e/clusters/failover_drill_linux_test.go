package clusters

import (
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/e2e/lab"
)

var failoverCuts = flag.Int("failover.cuts", 4, "how often TestPowerCutsDrill cuts the power or the link of a machine")

const (
	failoverLimit    = 45 * time.Second
	switchoverLimit  = 5 * time.Second
	verdictTolerance = 15 * time.Second
)

// TestFailoverDrill takes machines away from examples/failover and from weaker sites, and compares what clients see with
// the verdicts of plan node-loss.
//
//tier:drill 41m
func TestFailoverDrill(t *testing.T) {
	for _, scenario := range []struct {
		name string
		run  func(*failoverSite)
	}{
		{"maintenance", (*failoverSite).rebootAndShutDown},
		{"storage", func(s *failoverSite) {
			s.checkStorageIsPrivate()
			s.createWatchedDirectories()
			s.readListedFile()
			s.loseMountAndAllPower()
			s.replaceBlankMachine()
		}},
		{"weaker", (*failoverSite).cutUnderWeakerSites},
		{"topology", func(s *failoverSite) {
			s.cutOnlyIngressNode()
			s.cutZoneWithTwoMasters()
		}},
	} {
		t.Run(scenario.name, func(t *testing.T) { scenario.run(startFailoverSite(t)) })
	}
}

// TestPowerCutsDrill measures how long examples/failover takes to serve again after the loss of each machine. The
// benchmarks repeat it with 20 cuts.
//
//tier:drill 10m alone
func TestPowerCutsDrill(t *testing.T) { startFailoverSite(t).cutEachInTurn() }

func startFailoverSite(t *testing.T) *failoverSite {
	patroniArchive(t) // the images are built faster without a running lab
	floatingArchive(t)
	s := startSSHSite(t, lab.Options{}, "ledger")
	s.berth(initArguments(s.Machines...))
	return deployFailoverSite(s)
}

func (s *failoverSite) cutEachInTurn() {
	s.startPools()
	v := s.visit(exampleSite)
	s.awaitRedundancy()
	s.t.Log(s.berth("plan node-loss --max-outage 45s"))
	hits := map[string]int{}
	for i := range *failoverCuts {
		victim := s.Machines[i%3]
		if i%5 != 3 {
			s.movePrimary(victim)
		}
		if i%4 == 1 || i%4 == 2 {
			s.tryToElect(victim)
		}
		roles := s.rolesOf(victim)
		for _, role := range roles {
			hits[role]++
		}
		s.awaitServed(v)
		s.t.Logf("Cut %d hits %s with %q.", i+1, victim.Name, roles)
		loss := s.lose(machineLoss{argument: victim.Name, machines: []*lab.Machine{victim}, onlyLink: i%2 == 1}, v)
		s.checkFailover("reads", v.reads.Results(), loss)
		s.checkFailover("writes", v.writes.Results(), loss)
		for _, m := range s.Machines {
			if m != victim {
				s.checkFailover("the pool of "+m.Name, s.poolResults(m), loss)
			}
		}
		s.bringBack(loss, v)
		s.t.Logf("All %d items and %d rows of the pools are there.", len(v.writes.Results().Confirmed()), s.checkPools())
	}
	s.t.Logf("The cuts have hit %v.", hits)
	often := *failoverCuts / 6
	for role, least := range map[string]int{"primary": max(often, 1), "address": max(often, 1), "leader": max(often, 1), "all three": often} {
		if hits[role] < least {
			s.t.Errorf("only %d cuts have hit %q", hits[role], role)
		}
	}
}

func (s *failoverSite) rolesOf(m *lab.Machine) (roles []string) {
	if s.primary() == m {
		roles = append(roles, "primary")
	}
	if s.addressHolder() == m {
		roles = append(roles, "address")
	}
	if s.leader() == m {
		roles = append(roles, "leader")
	}
	if len(roles) == 3 {
		roles = append(roles, "all three")
	}
	return roles
}

func (s *failoverSite) checkFailover(client string, results lab.Results, loss machineLoss) {
	outage, ended := results.Outage(loss.began)
	if !ended || exceeds(outage, failoverLimit) {
		s.t.Errorf("%s: not served within %s", client, failoverLimit)
	}
	s.t.Logf("%s: %.1f s", client, outage.Seconds())
}

// machineLoss is a cut of the power or of the link.
type machineLoss struct {
	argument string // of plan node-loss
	machines []*lab.Machine
	onlyLink bool

	began    time.Time
	verdicts map[string]object.LossVerdict
}

// lose plans a loss, causes it, and compares each verdict with what the visitor of its site sees.
func (s *failoverSite) lose(loss machineLoss, visitors ...*visitor) machineLoss {
	loss.verdicts = s.verdicts(loss.argument)
	observation := failoverLimit + 5*time.Second
	for _, v := range visitors {
		verdict := loss.verdicts[v.host]
		observation = max(observation, time.Duration(verdict.Seconds+5)*time.Second+verdictTolerance)
		if verdict.Outcome == object.LossNeedsPerson {
			observation = max(observation, 2*failoverLimit)
		}
	}

	for _, m := range loss.machines {
		m.Unplug()
	}
	loss.began = time.Now()
	for _, m := range loss.machines {
		if !loss.onlyLink {
			m.CutPower()
		}
	}
	s.t.Logf("%s %s is lost (only its link: %t).", loss.began.Format(time.TimeOnly), loss.argument, loss.onlyLink)
	for _, v := range visitors {
		s.Eventually("the observation ends", func() error {
			end := loss.began.Add(observation)
			if len(v.reads.Results().Since(end)) == 0 || len(v.writes.Results().Since(end)) == 0 {
				return fmt.Errorf("%s has open requests", v.host)
			}
			return nil
		})
		s.compareVerdict(loss, v)
	}
	return loss
}

func (s *failoverSite) compareVerdict(loss machineLoss, v *visitor) {
	reads, writes := v.reads.Results().Since(loss.began), v.writes.Results().Since(loss.began)
	readOutage, readsBack := reads.Outage(loss.began)
	writeOutage, writesBack := writes.Outage(loss.began)
	outage, back := max(readOutage, writeOutage), readsBack && writesBack
	seen := "not served again"
	if back {
		seen = fmt.Sprintf("served after %.1f s", outage.Seconds())
	}
	verdict := loss.verdicts[v.host]
	s.t.Logf("%s: the plan says %q, and the client is %s.", v.host, verdict.Summary(), seen)

	matches := false
	switch verdict.Outcome {
	case object.LossUnaffected, object.LossBack:
		deviation := (outage - time.Duration(verdict.Seconds)*time.Second).Abs()
		matches = back && !exceeds(deviation, verdictTolerance)
	case object.LossNeedsPerson:
		matches = len(writes.Confirmed()) == 0
	}
	if !matches {
		s.t.Errorf("the verdict is wrong: %+v", verdict)
		s.logFailedRequests(v, loss.began)
	}
}

func (s *failoverSite) logFailedRequests(v *visitor, since time.Time) {
	for kind, recording := range map[string]*lab.Recording{"reads": v.reads, "writes": v.writes} {
		for _, series := range seriesOfFailures(recording.Results().Since(since)) {
			s.t.Logf("%d %s have failed, the last at %s", len(series), kind, series[len(series)-1])
		}
	}
}

// bringBack ends a loss, and checks the data of all sites.
func (s *failoverSite) bringBack(loss machineLoss, visitors ...*visitor) {
	began := time.Now()
	for _, m := range loss.machines {
		if loss.onlyLink {
			m.Plug()
		} else {
			m.Boot()
		}
	}
	s.awaitRedundancy()
	s.awaitServed(visitors...)
	s.t.Logf("The return has taken %.0f s.", time.Since(began).Seconds())
	for _, v := range visitors {
		if loss.verdicts[v.host].Outcome != object.LossNeedsPerson {
			s.logFailedRequests(v, began)
			if pause := v.writes.Results().Since(loss.began).LongestPause(); exceeds(pause, failoverLimit) {
				s.t.Errorf("the return has paused the writes of %s for %s", v.host, pause)
			}
		}
		s.checkItems(v, loss.machines[0])
	}
}

// rebootAndShutDown reboots all machines through their blocks. Then it drains the primary's machine and shuts it down.
func (s *failoverSite) rebootAndShutDown() {
	s.interval = time.Second / 2
	v := s.visit(exampleSite)
	s.awaitRedundancy()
	began := time.Now()
	s.t.Log(s.berth(applyMachines + "--reboot all"))
	s.checkRebootedOnce(s.Machines...)
	s.awaitRedundancy()

	victim := s.primary()
	s.t.Log(s.berth("node drain " + victim.Name))
	drained := time.Now()
	victim.Shutdown()
	s.AwaitHealthy(v.writes)
	victim.Boot()
	s.berth("node uncordon " + victim.Name)
	s.awaitRedundancy()
	s.awaitServed(v)

	reads, writes := v.reads.Stop().Since(began), v.writes.Stop().Since(began)
	s.logFailedRequests(v, began)
	s.t.Logf("%d reads and %d writes were sent. The longest pause of the writes is %s.", len(reads), len(writes), writes.LongestPause())
	if failed := reads.Failed(); len(failed) > 0 {
		s.t.Errorf("%d reads have failed", len(failed))
	}
	if exceeds(writes.LongestPause(), switchoverLimit) {
		s.t.Errorf("the writes have paused for more than %s", switchoverLimit)
	}
	if failed := writes.Since(drained).Failed(); len(failed) > 0 {
		s.t.Errorf("%d writes have failed after the drain, such as %s", len(failed), failed[0])
	}
	s.checkItems(v, victim)
}

// cutUnderWeakerSites cuts the power of each machine, so that it hits the weak point of each site.
func (s *failoverSite) cutUnderWeakerSites() {
	s.psql("pg-primary", "CREATE SCHEMA apart")
	s.extend("weaker", "--var most_memory="+s.await(`awk '/MemTotal/ { print int($2 / 2000) "Mi" }' /proc/meminfo`))
	visitors := []*visitor{
		s.visit(itemSite{scheme: "http", host: "one-database.example", server: "postgresql", table: "items"}),
		s.visit(itemSite{scheme: "http", host: "local-uploads.example", server: "pg-primary", table: "apart.items", localUploads: true}),
		s.visit(itemSite{scheme: "http", host: "no-capacity.example", server: "pg-primary", table: "items"}),
		s.visit(itemSite{scheme: "http", host: "one-pod.example", server: "pg-primary", table: "items"}),
	}
	s.awaitRedundancy()
	var stranded []string
	for _, m := range s.Machines {
		loss := s.lose(machineLoss{argument: m.Name, machines: []*lab.Machine{m}}, visitors...)
		for _, v := range visitors {
			if loss.verdicts[v.host].Outcome == object.LossNeedsPerson {
				stranded = append(stranded, v.host)
			}
		}
		s.bringBack(loss, visitors...)
	}
	slices.Sort(stranded)
	if want := []string{"local-uploads.example", "no-capacity.example", "one-database.example"}; !slices.Equal(stranded, want) {
		s.t.Errorf("%q have needed a person, want %q", stranded, want)
	}
}

const withoutIngress = `roles = ["master", "node"]`

func (s *failoverSite) cutOnlyIngressNode() {
	s.change("--allow-outage", map[string]string{"n1": allRoles, "n2": withoutIngress, "n3": withoutIngress})
	v := s.visit(exampleSite)
	s.awaitRedundancy()
	s.expectLoss(machineLoss{argument: "n1", machines: s.Machines[:1]}, v, object.LossNeedsPerson)
	v.leave()
}

// cutZoneWithTwoMasters adds a fourth machine, so that the database and the uploads keep their majorities.
func (s *failoverSite) cutZoneWithTwoMasters() {
	n1, n4 := s.Machines[0], s.addSpares(1)[0]
	s.change("", map[string]string{"n1": allRoles, "n2": allRoles, "n3": nodeRoles, "n4": withoutIngress})
	s.extend("zones", "")
	v := s.visit(exampleSite)
	s.awaitRedundancy()
	zone := machineLoss{argument: "zone=a", machines: []*lab.Machine{n1, n4}}
	s.movePrimary(s.Machines[1])
	s.expectLoss(zone, v, object.LossBack) // only the address moves
	s.movePrimary(n1)
	s.expectLoss(zone, v, object.LossNeedsPerson)
}

func (s *failoverSite) expectLoss(loss machineLoss, v *visitor, want object.LossOutcome) {
	s.awaitServed(v)
	loss = s.lose(loss, v)
	if verdict := loss.verdicts[v.host]; verdict.Outcome != want {
		s.t.Errorf("the verdict for %s is %+v, want %s", loss.argument, verdict, want)
	}
	s.bringBack(loss, v)
}
