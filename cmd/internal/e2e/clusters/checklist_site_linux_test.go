package clusters

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/berthdev/berth/cmd/internal/daemon/restic/restictest"
	"github.com/berthdev/berth/cmd/internal/e2e"
	"github.com/berthdev/berth/cmd/internal/e2e/lab"
)

const (
	checklistFiles   = "testdata/checklist"
	checklistURL     = "https://site.test"
	checklistPrimary = "service/db-primary"
	checklistKey     = restictest.SecretAccessKey
)

// checklistSite is a lab that is set up as the production checklist demands.
type checklistSite struct {
	*drillSite
	admin *lab.Machine
	// office is outside the cluster. It runs the ACME CA and Prometheus, and its root is logged in as a
	// developer with a grant for the site's namespace.
	office *lab.Machine
	trust  *tls.Config // of the client
	pager  *pager
	// denied makes the S3 store refuse all requests.
	denied atomic.Bool
}

func startChecklistSite(t *testing.T) *checklistSite {
	store, prometheus := restictest.StartS3(t, "127.0.0.1:0"), serverProgram(t, "prometheus")
	installing <- struct{}{}
	defer func() { <-installing }()
	e2e.DependOn(t, checklistFiles)
	s := &checklistSite{drillSite: &drillSite{t: t, fault: time.Now(), recordings: map[string]*lab.Recording{}}}
	s.note("the installation begins")
	s.Lab = lab.New(t, lab.Options{Network: lab.Rented})
	s.admin, s.office = s.Machines[0], s.AddMachine("office", 20)
	s.trust = &tls.Config{ServerName: "site.test", RootCAs: x509.NewCertPool()}
	s.Client.HTTP.Transport.(*http.Transport).TLSClientConfig = s.trust

	s.nameMachines()
	s.pager = startPager(t, s.Lab)
	s.startCA()
	s.Serve(9000, nil, proxyToStore(t, store, &s.denied))
	s.installCluster()
	t.Cleanup(s.report)
	s.applyPlatform()
	s.startPrometheus(prometheus)
	s.importImages()
	s.deploySite()
	s.Balancer.Upload(checklistFiles+"/haproxy.cfg", "/etc/haproxy/haproxy.cfg")
	s.Balancer.Run("systemctl restart haproxy")
	s.AwaitBalanced()
	s.note("the site is installed")
	return s
}

func serverProgram(t *testing.T, name string) string {
	path := filepath.Join(e2e.Root, "bin/tools/bin", name)
	if _, err := os.Stat(path); err != nil {
		t.Skipf("%s is not installed; make servers does it", name)
	}
	return path
}

func (s *checklistSite) program(pkg string) string {
	source := realCluster{t: s.t, tree: e2e.Root}
	return source.build("", pkg)
}

func (s *checklistSite) nameMachines() {
	all := append([]*lab.Machine{s.Balancer, s.office}, s.Machines...)
	hosts := s.Balancer.Address() + " site.test\n" + lab.InternetAddress + " store.test"
	for _, m := range all {
		hosts += fmt.Sprintf("\n%s %s.test", m.Address(), m.Name)
	}
	for _, m := range all {
		m.Run("echo '" + hosts + "' >>/etc/hosts")
		m.PreferCPU()
	}
}

// startCA starts Pebble. The machines trust its API, and the client trusts the certificates that it issues.
func (s *checklistSite) startCA() {
	api := selfSigned(s.t, "office.test", time.Hour)
	for _, m := range s.Machines {
		m.WriteFile("/etc/ssl/certs/office.pem", api.Chain)
	}
	s.office.WriteFile("office.crt", api.Chain)
	s.office.WriteFile("office.key", api.Key)
	s.office.Upload(checklistFiles+"/pebble.json", "pebble.json")
	s.office.Upload(s.program("github.com/letsencrypt/pebble/v2/cmd/pebble"), "pebble")
	s.office.Run("systemd-run --same-dir --setenv PEBBLE_VA_NOSLEEP=1 ./pebble -config pebble.json")
	s.office.Await("curl -fsS --insecure -o root.pem https://localhost:15000/roots/0")
	s.trust.RootCAs.AppendCertsFromPEM([]byte(s.office.Run("cat root.pem")))
}

func (s *checklistSite) installCluster() {
	for _, m := range s.Machines {
		m.Run(`mkdir /var/volumes
			iptables -A INPUT -i lo -j ACCEPT
			iptables -A INPUT -m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT
			iptables -A INPUT -p tcp -m multiport --dports 7400,7401,7410 -j ACCEPT
			iptables -P INPUT DROP`)
	}
	berth := berthOf(s.t, e2e.Root)
	s.Install(berth, "--network-mode wireguard")
	s.office.Upload(berth, lab.Program)
}

// setVariable writes what a command prints into the variable file of a configuration.
func setVariable(m *lab.Machine, dir, name, command string) {
	m.Run(fmt.Sprintf(`value=$(%s); cd %s; touch berth.hclvars; sed -i '/^%s /d' berth.hclvars; echo "%[3]s = \"$value\"" >>berth.hclvars`, command, dir, name))
}

func encrypting(value, namespace, secret string) string {
	return fmt.Sprintf("echo '%s' | berth secret encrypt --namespace %s --secret %s", value, namespace, secret)
}

const printClusterID = "berth auth whoami | sed -n 's/^Cluster ID: //p' | grep ."

func (s *checklistSite) applyPlatform() {
	s.admin.Upload(checklistFiles+"/platform/main.hcl", "platform/main.hcl")
	setVariable(s.admin, "platform", "cluster", printClusterID)
	setVariable(s.admin, "platform", "balancer", "echo "+s.Balancer.Address())
	setVariable(s.admin, "platform", "store_key", encrypting(checklistKey, "ops", "backup"))
	setVariable(s.admin, "platform", "pager", "echo "+pagerURL)
	s.admin.Run("berth -C platform apply --auto-approve")
	s.admin.Run("berth notification test")
	s.pager.await(s.fault, "this is a test message")
}

// logIn logs the office in with a new token.
func (s *checklistSite) logIn(tokenFlags, flags string) {
	token := s.admin.Run("berth token create " + tokenFlags)
	s.office.Run(fmt.Sprintf("berth %s --address %s:7400 --token %s login", flags, s.admin.Address(), token))
}

func (s *checklistSite) startPrometheus(program string) {
	s.logIn("--name prometheus", "--config berth/config")
	s.office.Upload(program, "prometheus")
	s.office.Upload(checklistFiles+"/prometheus.yml", "prometheus.yml")
	s.office.Upload(e2e.Root+"/examples/prometheus/alerts.yml", "alerts.yml")
	s.office.Run("systemd-run --same-dir ./prometheus --config.file prometheus.yml --storage.tsdb.path /var/metrics")
}

func (s *checklistSite) importImages() {
	s.admin.Upload(patroniArchive(s.t), "postgres.tar")
	s.admin.Upload(s.program("./cmd/internal/e2e/clusters/"+checklistFiles+"/guestbook"), "guestbook")
	s.admin.Run(`berth image pack guestbook --tag lab.test/guestbook:1 --out guestbook.tar
		berth image import guestbook.tar
		berth image import postgres.tar`)
}

func (s *checklistSite) deploySite() {
	s.logIn("--name kim", "")
	bought := selfSigned(s.t, "site.test", time.Hour)
	s.trust.RootCAs.AppendCertsFromPEM([]byte(bought.Chain))
	s.office.WriteFile("site/certificate.pem", bought.Chain)
	s.office.Upload(checklistFiles+"/site/main.hcl", "site/main.hcl")
	s.office.Run("berth -C site init")
	setVariable(s.office, "site", "db_image", "echo "+patroniImage)
	setVariable(s.office, "site", "cluster", printClusterID)
	setVariable(s.office, "site", "tls_key", encrypting(bought.Key, "shop", "tls"))
	setVariable(s.office, "site", "db_password", encrypting("twelve-knots", "shop", "db"))
	s.release("api_key", encrypting("first-key", "shop", "app"))
	s.sql(checklistPrimary, "CREATE TABLE items (name text PRIMARY KEY)")
}

// release sets a variable of the site to the output of a command, and applies a saved plan that has no warning.
func (s *checklistSite) release(variable, command string) {
	setVariable(s.office, "site", variable, command)
	output := s.office.Run("cd site; berth plan --out release.plan 2>&1; berth apply release.plan")
	if strings.Contains(output, "Warning:") {
		s.t.Errorf("the change of %s has a warning:\n%s", variable, output)
	}
}

func (s *checklistSite) sql(member, statement string) string {
	return s.office.Run(fmt.Sprintf(`berth exec -n shop %s -- psql -XAt -c '%s'`, member, statement))
}
