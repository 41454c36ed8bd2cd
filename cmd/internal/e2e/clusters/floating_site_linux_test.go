package clusters

import (
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cmd/internal/e2e"
	"github.com/berthdev/berth/cmd/internal/e2e/lab"
)

const (
	floatingFiles  = "testdata/floating/"
	floatingPods   = "berth get pods -l floating-address=floating-address"
	applyEntrance  = "berth -C entrance apply --auto-approve --var-file entrance/values"
	blockVRRP      = "iptables -t raw -I PREROUTING -p 112 -j DROP; iptables -t raw -I OUTPUT -p 112 -j DROP"
	unblockVRRP    = "iptables -t raw -D PREROUTING -p 112 -j DROP; iptables -t raw -D OUTPUT -p 112 -j DROP"
	ownHealthCheck = "curl -sSf --max-time 5 http://127.0.0.1/.well-known/berth/health"
)

// floatingSite is a cluster with the module floating-address. The machine of the lab's balancer is its outside client.
type floatingSite struct {
	*lab.Lab
	t        *testing.T
	outside  *lab.Machine
	entrance string
}

// startFloatingSite starts a cluster with a site. The module is not applied yet.
func startFloatingSite(t *testing.T, network lab.Network, entrance string, hookPackages ...string) *floatingSite {
	l := lab.New(t, lab.Options{Network: network})
	s := &floatingSite{Lab: l, t: t, outside: l.Balancer, entrance: entrance}
	s.outside.Run("systemctl stop haproxy")
	uploadFloatingFiles(t, s.outside, floatingFiles, ".")
	s.outside.Upload(floatingArchive(t, "iputils-arping", "bind9", "unbound"), "tools.tar")
	s.outside.Run("mkdir /tools; tar xf tools.tar; tar xf $(ls -S blobs/sha256/* | head -1) -C /tools")

	l.Install(berthOf(t, e2e.Root))
	source := realCluster{t: t, tree: e2e.Root}
	n1 := l.Machines[0]
	n1.Upload(source.build("", "./cmd/internal/e2e/clusters/testdata/whoami"), "whoami")
	n1.Upload(floatingArchive(t, hookPackages...), "keepalived.tar")
	n1.Upload(floatingFiles+"site.hcl", "site/main.hcl")
	n1.Upload(floatingFiles+"entrance.hcl", "entrance/main.hcl")
	uploadFloatingFiles(t, n1, e2e.Root+"/cmd/internal/scaffold/modules/floating-address/", "entrance/module")
	n1.Run(`berth image pack whoami --tag lab.test/whoami:1 --out whoami.tar
		berth image import whoami.tar keepalived.tar
		berth -C site apply --auto-approve`)
	t.Cleanup(s.explainFailure)
	return s
}

func uploadFloatingFiles(t *testing.T, m *lab.Machine, from, to string) {
	t.Helper()
	noError(t, fs.WalkDir(os.DirFS(from), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			m.Upload(from+name, to+"/"+name)
		}
		return err
	}))
}

func (s *floatingSite) explainFailure() {
	if s.t.Failed() {
		s.t.Log(s.Machines[0].Try(floatingPods + "; for c in keepalived hook; do berth logs -l floating-address -c $c --timestamps --tail 40; done"))
	}
}

// apply applies the module with the values of its variables.
func (s *floatingSite) apply(values string) {
	s.t.Helper()
	s.Machines[0].WriteFile("entrance/values", values)
	s.Machines[0].Run(applyEntrance)
	s.awaitServed()
}

func (s *floatingSite) update() {
	s.Machines[0].Run("echo '# edited' >>entrance/module/scripts/main.sh; " + applyEntrance)
}

func (s *floatingSite) onAll(script string) {
	s.t.Helper()
	for _, m := range s.Machines {
		m.Run(script)
	}
}

func (s *floatingSite) besides(m *lab.Machine) *lab.Machine {
	return s.Machines[slices.IndexFunc(s.Machines, func(other *lab.Machine) bool { return other != m })]
}

// awaitStandbys waits until every machine could take over.
func (s *floatingSite) awaitStandbys() {
	s.t.Helper()
	for _, m := range s.Machines {
		m.Await(ownHealthCheck + "; pgrep --exact --older 5 keepalived")
	}
}

func (s *floatingSite) awaitServed() {
	s.t.Helper()
	s.outside.Await("curl -sSf --max-time 2 http://" + s.entrance + "/page")
}

// startClient runs a script on the outside machine, which writes a line for each request to the file results.
func (s *floatingSite) startClient(script string) {
	s.t.Helper()
	s.outside.Run("rm -f stop results; systemd-run --same-dir --unit requests --property StandardOutput=append:/root/results bash " + script)
	s.awaitRequests(4)
}

// servedWithin checks the longest time in which curl gets no page because of a fault.
func (s *floatingSite) servedWithin(limit time.Duration, what string, fault func()) {
	s.t.Helper()
	s.startClient("served.sh http://" + s.entrance + "/page")
	fault()
	s.awaitRequests(20)
	var outage time.Duration
	var previous int64
	for line := range strings.FieldsSeq(s.outside.Run("systemctl stop requests; cat results")) {
		micros, err := strconv.ParseInt(line, 10, 64)
		noError(s.t, err)
		if previous != 0 {
			outage = max(outage, time.Duration(micros-previous)*time.Microsecond)
		}
		previous = micros
	}
	s.t.Logf("After %s, curl is served in %s.", what, outage.Round(time.Second/10))
	if exceeds(outage, limit) {
		s.t.Errorf("after %s, the outage is longer than %s", what, limit)
	}
}

// failsNoRequest sends requests to the site's pods and its forwarded port during an action. Each takes some seconds.
func (s *floatingSite) failsNoRequest(what string, seconds int, action func()) {
	s.t.Helper()
	urls := "http://" + s.entrance + "/ http://" + s.entrance + ":30080/"
	s.startClient("requests.sh " + strconv.Itoa(seconds) + " " + urls)
	action()
	s.awaitRequests(20)
	s.outside.Await("touch stop; ! systemctl is-active requests")
	results := strings.Split(s.outside.Run("cat results"), "\n")
	failed := slices.DeleteFunc(slices.Clone(results), func(line string) bool { return strings.HasPrefix(line, "0 ") })
	s.t.Logf("During %s, %d of %d requests have failed.", what, len(failed), len(results))
	if len(failed) > 0 {
		s.t.Errorf("failed requests:\n%s", strings.Join(failed, "\n"))
	}
}

// awaitRequests waits until the client has written more results. That of failsNoRequest writes four a second.
func (s *floatingSite) awaitRequests(count int) {
	s.t.Helper()
	before := s.outside.Run("cat results | wc -l")
	s.outside.Await("[ $(wc -l <results) -ge $((" + before + " + " + strconv.Itoa(count) + ")) ]")
}

func (s *floatingSite) drainAndReboot(m *lab.Machine) {
	s.t.Helper()
	admin := s.besides(m)
	admin.Run("berth node drain " + m.Name)
	m.Reboot()
	admin.Await("berth node uncordon " + m.Name)
	s.awaitStandbys()
}

// destroy checks that the module leaves no address and no firewall rule behind.
func (s *floatingSite) destroy() {
	s.t.Helper()
	s.Machines[0].Run("berth -C entrance destroy --auto-approve --var-file entrance/values")
	for _, m := range s.Machines {
		m.Await("! { ip address; iptables-save; } | grep -i -e floating -e " + s.entrance)
	}
}
