package lab

import (
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"os/exec"
	"slices"
	"strings"

	"github.com/miekg/dns"
)

// InternetAddress is where the machines reach the servers of Serve. It is the address of the lab's client.
const InternetAddress = "203.0.113.99"

// Serve runs a stand-in for a service of the internet as long as the lab. Without a TLS configuration, it serves plain HTTP.
func (l *Lab) Serve(port int, config *tls.Config, handler http.Handler) {
	l.t.Helper()
	var listener net.Listener
	l.check(l.inNamespace("client", func() (err error) {
		listener, err = net.Listen("tcp4", fmt.Sprint(InternetAddress, ":", port))
		return err
	}))
	if config != nil {
		listener = tls.NewListener(listener, config)
	}
	server := &http.Server{Handler: handler}
	l.servers[port] = server
	go func() { _ = server.Serve(listener) }() // it returns an error when the lab ends
}

// ServeNames gives the machines, and so their pods, a name server that knows only some hosts of Serve.
func (l *Lab) ServeNames(hosts ...string) {
	l.t.Helper()
	server := &dns.Server{Handler: dns.HandlerFunc(func(w dns.ResponseWriter, query *dns.Msg) {
		answer, q := new(dns.Msg).SetReply(query), query.Question[0]
		answer.RecursionAvailable = true
		if !slices.Contains(hosts, strings.TrimSuffix(q.Name, ".")) {
			answer.Rcode = dns.RcodeNameError
		} else if q.Qtype == dns.TypeA {
			answer.Answer = []dns.RR{&dns.A{Hdr: dns.RR_Header{Name: q.Name, Rrtype: dns.TypeA, Class: dns.ClassINET, Ttl: 60}, A: net.ParseIP(InternetAddress)}}
		}
		_ = w.WriteMsg(answer) // the client asks again
	})}
	l.check(l.inNamespace("client", func() (err error) {
		server.PacketConn, err = net.ListenPacket("udp4", InternetAddress+":53")
		return err
	}))
	l.names = server.PacketConn
	go func() { _ = server.ActivateAndServe() }() // it returns an error when the lab ends
	for _, m := range l.Machines {
		m.Provision(func() { m.WriteFile("/etc/resolv.conf", "nameserver "+InternetAddress+"\n") })
	}
}

const repositoryPort = 80

// RemovePackages purges the container runtime and the other programs that a new server lacks, also after a Reinstall.
// After an update of its lists, apt can install them from a repository in the lab.
func (m *Machine) RemovePackages() {
	m.lab.t.Helper()
	if m.lab.servers[repositoryPort] == nil {
		m.lab.serveRepository()
	}
	m.Provision(func() {
		m.Run("apt-get -qq purge containerd runc iptables catatonit restic rsync unattended-upgrades systemd-timesyncd")
		m.WriteFile("/etc/apt/sources.list", "deb [trusted=yes] http://"+InternetAddress+"/ ./\n")
	})
}

// serveRepository serves the packages from which the root directory was built.
func (l *Lab) serveRepository() {
	index := exec.Command("sh", "-ec", `mkdir repository
		cd repository
		for file in ../system/srv/packages/*.deb; do
			sum=$(sha256sum <"$file" | cut -d ' ' -f 1)
			ln -s "$file" "$sum.deb"
			dpkg-deb --field "$file"
			printf 'Filename: %s.deb\nSHA256: %s\nSize: %s\n\n' "$sum" "$sum" "$(stat --format %s "$file")"
		done >Packages`)
	index.Dir = l.dir
	l.must("indexing the packages", index)
	l.Serve(repositoryPort, nil, http.FileServer(http.Dir(l.path("repository"))))
}
