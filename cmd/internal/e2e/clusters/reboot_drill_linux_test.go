package clusters

import (
	"net/http"
	"testing"
	"time"

	"github.com/berthdev/berth/cmd/internal/e2e/lab"
)

// TestRebootDrill drains, reboots and uncordons each machine behind a balancer that repeats no connection.
//
//tier:drill 3m
func TestRebootDrill(t *testing.T) {
	shareMachine(t)
	s := startDrillSite(t, lab.Options{}, "")
	s.recordings["new connections"] = s.Client.StartReads("http://site.test/")
	s.recordings["kept connections"] = s.Client.KeepingConnections().StartReads("http://site.test/")
	for i, m := range s.Machines {
		s.drainAndReboot(m, s.Machines[(i+1)%len(s.Machines)])
	}
	s.drainAllIngressNodes()
	for name, recording := range s.recordings {
		s.AwaitHealthy(recording)
		results := recording.Stop()
		t.Logf("%s: %d requests", name, len(results))
		if failed := results.Failed(); len(failed) > 0 {
			t.Errorf("%s: %d requests failed, first %s", name, len(failed), failed[0])
		}
	}
	s.bootWithoutMasters()
}

// drainAndReboot also asks the machine directly. Until its first answer after the boot, it may only refuse connections.
func (s *drillSite) drainAndReboot(m, admin *lab.Machine) {
	s.note("the drain of " + m.Name + " begins")
	admin.Run("berth node drain " + m.Name)
	s.RequireUnbalanced(m)
	s.note(m.Name + " is drained")
	direct := s.Client.Via(m)
	health, page := direct.Get("http://site.test"+lab.HealthPath), direct.Get("http://site.test/")
	if health.Status != http.StatusServiceUnavailable || page.Err != nil {
		s.t.Errorf("the drained %s must fail its health check (%s), and serve the site (%s)", m.Name, health, page)
	}
	m.Shutdown()
	booting := s.Record(20*time.Millisecond, func() lab.Result { return direct.Get("http://site.test/") })
	s.note(m.Name + " boots")
	m.Boot()
	s.Eventually(m.Name+" serves again", func() error { return direct.Get("http://site.test/").Err })
	s.note(m.Name + " serves")
	admin.Run("berth node uncordon " + m.Name)
	for _, r := range booting.Stop().Failed() {
		if r.Status != 0 {
			s.t.Errorf("%s accepted a request before it could answer: %s", m.Name, r)
		}
	}
}

// drainAllIngressNodes leaves n1 and n2 as the only ingress nodes, and drains both. The site must stay reachable.
func (s *drillSite) drainAllIngressNodes() {
	n3 := s.Machines[2]
	n3.Run("berth node drain n3")
	n3.Run(`mkdir nodes; echo 'node "n3" { labels = { "berth/ingress" = "false" } }' >nodes/main.hcl`)
	n3.Run("berth -C nodes apply --auto-approve; berth node uncordon n3")
	n3.Run("berth node drain n2 --allow-outage")
	s.RequireUnbalanced(s.Machines[1]) // that flag does not skip the wait
	n3.Run("if berth node drain n1 2>refusal; then exit 1; fi; grep 'ingress.site would have no ingress node' refusal")
	n3.Run("berth node drain n1 --allow-outage")
	s.note("all ingress nodes are drained")
}

// bootWithoutMasters reboots n1, which then has only its saved routes to the pods on n3.
func (s *drillSite) bootWithoutMasters() {
	for _, m := range s.Machines {
		m.Run("systemctl disable --now berth-master")
	}
	n1 := s.Machines[0]
	s.note("n1 reboots without masters")
	n1.Reboot()
	s.Eventually("n1 serves without masters", func() error { return s.Client.Via(n1).Get("http://site.test/").Err })
	s.note("n1 serves")
}
