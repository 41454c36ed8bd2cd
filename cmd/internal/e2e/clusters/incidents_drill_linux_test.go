package clusters

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cmd/internal/e2e/lab"
)

// TestIncidentsDrill breaks the site of the production checklist. A webhook outside the cluster must learn of each incident
// and of its end, and the evidence must outlast it.
//
//tier:drill 19m
func TestIncidentsDrill(t *testing.T) {
	for name, incident := range map[string]func(*checklistSite){
		"errors":  (*checklistSite).releaseErrors,
		"crashes": (*checklistSite).crashAndFailBackup,
		"servers": (*checklistSite).loseServers,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startChecklistSite(t)
			s.admin.Await("berth status")
			incident(s)
			s.compareWithAlerts()
		})
	}
}

func (s *checklistSite) releaseErrors() {
	reads := s.Client.StartReads(checklistURL + "/cart")
	s.release("fault", "echo errors")
	m := s.pager.await(s.fault, "Critical: ingress.site in shop answers with errors")
	delay := m.at.Sub(reads.Results().Failed()[0].Start)
	if exceeds(delay, 2*time.Minute) {
		s.t.Errorf("the message has arrived only %s after the first error", delay)
	}
	s.t.Log(s.office.Run("! berth status"))
	advice := func(does string) string {
		_, rest, _ := strings.Cut(m.Text, does+": ")
		command, _, _ := strings.Cut(rest, "\n")
		return command
	}
	s.office.Run(advice("Roll back") + " --auto-approve")
	s.pager.await(m.at, "Resolved: ingress.site")
	results := reads.Stop()

	requests, failed := len(results), len(results.Failed())
	s.t.Logf("The message came %s after the first error. The client has sent %d requests, of which %d failed.", delay, requests, failed)
	s.office.Await(fmt.Sprintf(`test $(%s | grep -c Traceback) = %d`, advice("Read the logs of web"), failed))
	s.office.Await(fmt.Sprintf(`test $(berth logs -n shop ingress/site | grep -c '"status":500') = %d`, failed))
	s.office.Run("systemd-run --same-dir --setenv HOME=/root sh -c 'berth ui --no-browser >ui.url'")
	s.checkCharts(requests, failed)

	leader := s.leader()
	leader.CutPower()
	s.checkCharts(requests, failed)
	leader.Boot()
}

func (s *checklistSite) leader() *lab.Machine {
	name := s.office.Run(`berth master list | awk '$4 == "leader" { print $1 }'`)
	return s.machine(name)
}

func (s *checklistSite) machine(name string) *lab.Machine {
	return s.Machines[slices.IndexFunc(s.Machines, func(m *lab.Machine) bool { return m.Name == name })]
}

// checkCharts compares the totals that the web UI shows with those of the client.
func (s *checklistSite) checkCharts(requests, failed int) {
	for _, of := range []string{"ingress/shop/site", "deployment/shop/web"} {
		s.Eventually("the charts of "+of+" agree with the client", func() error {
			text, err := s.office.Try(`url=$(cat ui.url); curl -fsS -H "Authorization: Bearer ${url#*#}" "${url%#*}data/timeline?of=` + of + `"`)
			var page struct{ Charts, Releases []struct{ Summary string } }
			if err := errors.Join(err, json.Unmarshal([]byte(text), &page)); err != nil || len(page.Releases) != 3 {
				return fmt.Errorf("want three releases, got %.300s: %w", text, err)
			}
			for i, want := range []int{requests, failed} {
				got, _ := strconv.Atoi(strings.Fields(page.Charts[i].Summary)[0])
				if got*100 < want*98 || got*100 > want*102 {
					return fmt.Errorf("a chart has %s, want %d", page.Charts[i].Summary, want)
				}
			}
			s.t.Logf("The charts of %s show %v.", of, page.Charts)
			return nil
		})
	}
}

func (s *checklistSite) crashAndFailBackup() {
	s.release("fault", "echo crashes")
	s.Client.Get(checklistURL + "/report")
	s.office.Await("berth status | grep 'killed for lack of memory' && berth events -n shop | grep oom_killed")

	s.pager.refuse(2)
	s.get("/crash")
	s.denied.Store(true)
	s.admin.Run("! berth backup run -n ops all")
	problems := []string{"A process of deployment.web", "deployment.web in shop is in a crash loop", "The last run of backup.all"}
	for _, title := range problems {
		s.pager.await(s.fault, title)
	}
	s.leader().Run("systemctl restart berth-master")

	s.denied.Store(false)
	s.office.Run("berth rollback 1 --stack site --auto-approve")
	s.admin.Run("berth backup run -n ops all")
	for _, title := range problems {
		s.pager.await(s.fault, "Resolved: "+title)
	}
	s.office.Run("! berth -C site apply --auto-approve")
	s.pager.await(s.fault, "Revision 4 of site failed")
	if opened := s.pager.opened(); len(opened) != len(problems)+1 {
		s.t.Errorf("want each problem once, got %q", opened)
	}
}

// loseServers begins with the node that has the uploads, because the database would fail over.
func (s *checklistSite) loseServers() {
	reads := s.Client.StartReads(checklistURL + "/files")
	victim := s.machine(s.nodeOf("uploads"))
	cut := s.note(victim.Name + " loses its power")
	victim.CutPower()
	title := "(?s)Critical: Node " + victim.Name + " is lost"
	m := s.pager.await(cut, title+".*Service web has no ready pod")
	s.t.Logf("The message came %s after the power cut.", m.at.Sub(cut))
	// The errors need a minute of requests, so they may follow the message. They must not become a second problem.
	withErrors := regexp.MustCompile(title + ".*\n  ingress.site in shop answers with errors.*\n1 problem needs attention")
	withinMinutes(s.t, "berth status names the errors as a consequence", func() bool {
		return withErrors.MatchString(s.leader().Run("! berth status"))
	})
	withinMinutes(s.t, "Prometheus has the alert", func() bool { return slices.Contains(s.firedAlerts(), "BerthNodeLost") })

	s.office.Run("! timeout 10 berth logs ingress/shop/site --tail 1 2>errors; grep 'has been lost' errors")

	second := s.leader()
	second.CutPower()
	s.Eventually("berth status reports the loss of the quorum", func() error {
		_, err := s.office.Try("berth status | grep 'There is no leader'")
		return err
	})
	leaderless := time.Now()
	withinMinutes(s.t, "a watchdog would miss the heartbeat", func() bool { return time.Since(s.pager.lastHeartbeat()) > 90*time.Second })
	if s.pager.lastHeartbeat().After(leaderless) || len(s.pager.since(leaderless)) > 0 {
		s.t.Error("the receiver has got a request while there was no quorum")
	}

	second.Boot()
	victim.Boot()
	s.pager.await(leaderless, "Resolved: Node "+victim.Name)
	s.AwaitHealthy(reads)
	reads.Stop()
	s.admin.Await("berth status")
	if opened := s.pager.opened(); len(slices.Compact(opened)) != 1 || s.pager.lastHeartbeat().Before(leaderless) {
		s.t.Errorf("want one problem and heartbeats again, got %q and the last at %s", opened, s.pager.lastHeartbeat())
	}
}

func (s *checklistSite) firedAlerts() []string {
	const query = `count by (alertname) (count_over_time(ALERTS{alertstate="firing"}[1h]))`
	answer := s.office.Run("curl -fsS localhost:9090/api/v1/query --data-urlencode 'query=" + query + "'")
	return regexp.MustCompile(`Berth\w+`).FindAllString(answer, -1)
}

// compareWithAlerts expects a message for each alert that Prometheus has fired, and no secret or log line in any.
func (s *checklistSite) compareWithAlerts() {
	var bodies []string
	for _, m := range s.pager.since(s.fault) {
		bodies = append(bodies, m.body)
	}
	all := strings.Join(bodies, "\n")
	texts := map[string]string{
		"BerthIngressFailing": "answers with errors", "BerthOOMKill": "lack of memory", "BerthBackupFailed": "run of backup.all",
		"BerthNodeLost": "is lost", "BerthMasterDown": "is silent", "BerthWorkloadDown": "deployment.web", "BerthRevisionReverted": "of site failed",
		"BerthNoLeader": "", // the missing heartbeats report it
	}
	alerts := s.firedAlerts()
	s.t.Logf("Prometheus has fired %s.", alerts)
	for _, alert := range alerts {
		if text, expected := texts[alert]; !expected || !strings.Contains(all, text) {
			s.t.Errorf("no message corresponds to the alert %s", alert)
		}
	}
	if leak := regexp.MustCompile("first-key|Traceback|" + checklistKey).FindString(all); leak != "" {
		s.t.Errorf("a message contains %q", leak)
	}
}
