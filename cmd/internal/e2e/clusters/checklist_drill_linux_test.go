package clusters

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/e2e/lab"
)

// TestChecklistDrill applies the production checklist to a site with PostgreSQL and shared uploads, and does its routine work
// while an outside client writes.
//
// A lab has one clock, no identity provider and no log collector. So it runs no time service, CI has
// a token, and logs and alerts are only queried. Recoveries and upgrades have tests of their own.
//
//tier:drill 5m
func TestChecklistDrill(t *testing.T) {
	s := startChecklistSite(t)
	s.inspect()

	const startTime = "SELECT pg_postmaster_start_time()"
	started := s.sql(checklistPrimary, startTime)
	writes := s.startWrites("routine work")
	s.admin.Run("berth -C platform apply --auto-approve --var 'schedule=* * * * *'")
	s.rotateAPIKey()
	s.changeCertificates()
	first := s.awaitBackupAfter(s.fault)
	s.note("a verification begins")
	s.admin.Run("berth backup verify -n ops")
	s.drainSpareNode()
	s.awaitBackupAfter(first)
	backup := s.endBackups()
	ended := s.note("the backups have ended")
	s.AwaitHealthy(writes)
	s.checkMonitoring()
	results := writes.Stop()
	if failed := results.Failed(); len(failed) > 0 {
		t.Errorf("routine work has lost %d of %d requests", len(failed), len(results))
	}
	if now := s.sql(checklistPrimary, startTime); now != started {
		t.Errorf("PostgreSQL has restarted at %s", now)
	}

	s.inMaintenance(func() {
		s.office.Run("berth backup restore -n shop db-0-v17 --auto-approve --allow-outage")
		s.office.Run("berth backup restore -n shop uploads --auto-approve")
		s.office.Run("berth wait -n shop stateful_set/db")
	})
	saved := slices.DeleteFunc(slices.Clone(results), func(r lab.Result) bool { return r.End.After(backup) })
	s.checkRestored(saved.Confirmed(), results.Since(ended).Confirmed())
	for _, title := range s.pager.opened() {
		if !strings.Contains(title, "maintenance page") {
			t.Errorf("routine work has caused the message %q", title)
		}
	}
	t.Logf("The client has sent %d writes during routine work, of which %d came before the last backup.", len(results), len(saved))
}

// inspect runs the commands with which the checklist examines a cluster.
func (s *checklistSite) inspect() {
	for _, m := range s.Machines {
		m.Run("berth doctor --for master,node")
		forecast := s.admin.Run("berth plan node-loss " + m.Name + " 2>&1 || test $? = 6")
		if strings.Contains(forecast, "deployment.web has its data on the lost machine") != (m.Name == s.nodeOf("uploads")) {
			s.t.Errorf("want an outage of the route only for the node with the uploads:\n%s", forecast)
		}
	}
	s.admin.Run(`test "$(berth get volumes -A --json | grep -c '"enforced": true')" = 4`)
	s.office.Run("berth exec -n shop db-0 -- grep ' /var/lib/postgresql ext4 ' /proc/mounts")
	s.office.Run("berth logs -n shop db-0 2>&1 | grep 'ready to accept'")
	s.admin.Run("berth audit --who kim | grep apply")

	ci := "berth -C site --token " + s.admin.Run("berth token create --role planner")
	s.office.Run(ci + " plan --detailed-exitcode")
	s.office.Run(ci + " apply --auto-approve --var maintenance=true 2>&1 | grep 'cannot apply'")
}

func (s *checklistSite) nodeOf(volume string) string {
	return s.admin.Run("berth get -n shop volume/" + volume + " --jq '.items[0].spec.node'")
}

// primary returns the name of the database's pod that accepts writes.
func (s *checklistSite) primary() string {
	return s.office.Run("berth exec -n shop " + checklistPrimary + " -- uname -n")
}

func (s *checklistSite) startWrites(name string) *lab.Recording {
	s.recordings[name] = s.Client.StartWrites(checklistURL + "/items")
	s.AwaitHealthy(s.recordings[name])
	return s.recordings[name]
}

func (s *checklistSite) get(path string) []string {
	r := s.Client.Get(checklistURL + path)
	noError(s.t, r.Err)
	return strings.Fields(r.Body)
}

func (s *checklistSite) rotateAPIKey() {
	s.note("the API key is rotated")
	s.release("api_key", encrypting("second-key", "shop", "app"))
	if key := s.get("/"); !slices.Contains(key, "second-key") {
		s.t.Errorf("the site has the API key %s", key)
	}
}

func (s *checklistSite) changeCertificates() {
	bought := s.awaitOtherKey(nil)
	s.note("the site changes to ACME")
	s.release("acme", "echo true")
	s.office.Run("berth wait -n shop ingress/site")
	issued := s.awaitOtherKey(bought)
	s.note("the certificate is renewed")
	s.office.Run("berth cert renew -n shop ingress/site")
	s.awaitOtherKey(issued)
}

// awaitOtherKey waits until each machine presents a trusted certificate without a former public key, and returns the new key.
func (s *checklistSite) awaitOtherKey(former []byte) (key []byte) {
	for _, m := range s.Machines {
		s.Eventually(m.Name+" has a new certificate", func() error {
			c := s.certificateOf(m)
			key = c.RawSubjectPublicKeyInfo
			if bytes.Equal(key, former) {
				return fmt.Errorf("its certificate of %s has the former key", c.NotBefore)
			}
			return nil
		})
	}
	return key
}

func (s *checklistSite) certificateOf(m *lab.Machine) *x509.Certificate {
	conn, err := s.Client.Dial(s.t.Context(), "tcp", m.Address()+":443")
	noError(s.t, err)
	secure := tls.Client(conn, s.trust)
	defer secure.Close()
	noError(s.t, secure.HandshakeContext(s.t.Context()))
	return secure.ConnectionState().PeerCertificates[0]
}

// drainSpareNode drains a node that has neither the primary nor the uploads.
func (s *checklistSite) drainSpareNode() {
	needed := []string{s.nodeOf(s.primary() + "-v17"), s.nodeOf("uploads")}
	i := slices.IndexFunc(s.Machines, func(m *lab.Machine) bool { return !slices.Contains(needed, m.Name) })
	node := s.Machines[i].Name
	s.note(node + " is drained")
	s.admin.Run("berth node drain " + node)
	s.admin.Run("berth node uncordon " + node)
	s.AwaitBalanced()
}

// awaitBackup returns the start of the last backup, once the status meets a condition. No backup may fail.
func (s *checklistSite) awaitBackup(what string, holds func(object.BackupStatus) bool) (began time.Time) {
	s.Eventually(what, func() error {
		var status object.BackupStatus
		text := s.admin.Run("berth get -n ops backup/all --jq '.items[0].status'")
		noError(s.t, json.Unmarshal([]byte(text), &status))
		if status.Failure != "" {
			s.t.Fatalf("a backup has failed: %s", status.Failure)
		}
		if !holds(status) {
			return fmt.Errorf("the status is %s", text)
		}
		began = status.Good
		return nil
	})
	return began
}

func (s *checklistSite) awaitBackupAfter(t time.Time) time.Time {
	began := s.awaitBackup("a scheduled backup has succeeded", func(st object.BackupStatus) bool { return st.Good.After(t) })
	s.note("the backup that began at " + s.offset(began) + " is complete")
	return began
}

// endBackups removes the schedule, so that the newest backup is one that was made under load. It returns its start.
func (s *checklistSite) endBackups() time.Time {
	s.admin.Run("berth -C platform apply --auto-approve")
	return s.awaitBackup("no backup runs", func(st object.BackupStatus) bool { return !st.Run.Ended.IsZero() })
}

// checkMonitoring expects that Prometheus reaches the three masters and nodes, and that no alert has fired.
func (s *checklistSite) checkMonitoring() {
	for query, want := range map[string]string{"sum(up)": `,"6"]`, `count_over_time(ALERTS{alertstate="firing"}[1h])`: `"result":[]`} {
		if got := s.office.Run("curl -fsS localhost:9090/api/v1/query --data-urlencode 'query=" + query + "'"); !strings.Contains(got, want) {
			s.t.Errorf("Prometheus answers %s with %s", query, got)
		}
	}
}

// inMaintenance does some work behind the maintenance page. While the route switches, the client may also reach the site.
func (s *checklistSite) inMaintenance(work func()) {
	writes := s.startWrites("maintenance")
	s.release("maintenance", "echo true")
	from := s.note("the maintenance begins")
	work()
	until := s.note("the maintenance ends")
	s.release("maintenance", "echo false")
	s.AwaitHealthy(writes)
	for _, r := range writes.Stop() {
		isPage := r.Status == http.StatusServiceUnavailable && r.Body == "Back soon"
		during := r.Start.After(from) && r.End.Before(until)
		if !isPage && (during || r.Err != nil) {
			s.t.Errorf("want the maintenance page, got %s", r)
			return
		}
	}
}

// checkRestored expects the items from before the backup. Those from after it must be gone, or nothing was restored.
func (s *checklistSite) checkRestored(saved, later []string) {
	places := map[string][]string{"rows": s.get("/rows"), "files": s.get("/files")}
	for _, member := range []string{"db-0", "db-1", "db-2"} {
		places["rows of "+member] = strings.Fields(s.sql(member, "SELECT name FROM items"))
	}
	for name, found := range places {
		isFound := func(item string) bool { return slices.Contains(found, item) }
		if missing := slices.DeleteFunc(slices.Clone(saved), isFound); len(missing) > 0 {
			s.t.Errorf("the %s lack %d of %d items, such as %s", name, len(missing), len(saved), missing[0])
		}
		if slices.ContainsFunc(later, isFound) {
			s.t.Errorf("the %s have items that were written after the backup", name)
		}
	}
}
