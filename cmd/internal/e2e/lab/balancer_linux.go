package lab

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// balancerDefaults never repeat a connection, so that the client sees each failure.
const balancerDefaults = `global
  maxconn 1000

defaults
  mode tcp
  balance roundrobin
  retries 0
  timeout connect 5s
  timeout client 10m
  timeout server 10m
  default-server check inter 1s fall 3 rise 2
`

// Balance restarts the balancer with the current addresses of some machines. It forwards TCP ports 80 and 443 to them
// in turn. It tests each port once a second, and leaves a machine out after three failures.
func (l *Lab) Balance(machines ...*Machine) {
	l.t.Helper()
	var config strings.Builder
	config.WriteString(balancerDefaults)
	for _, port := range []int{80, 443} {
		fmt.Fprintf(&config, "\nlisten port%d\n  bind :%d\n", port, port)
		for _, m := range machines {
			fmt.Fprintf(&config, "  server %s %s:%d\n", m.Name, m.Address(), port)
		}
	}
	l.restartBalancer(config.String())
}

// HealthPath is where an ingress node answers the checks of a balancer.
const HealthPath = "/.well-known/berth/health"

// BalanceByHealth restarts the balancer for ports 80 and 443 of the three machines and of further ones. It requests
// HealthPath once a second, and leaves a machine out after two failures.
func (l *Lab) BalanceByHealth(further ...*Machine) {
	l.t.Helper()
	machines := slices.Concat(l.Machines, further)
	var config strings.Builder
	config.WriteString(balancerDefaults)
	fmt.Fprintf(&config, "\nlisten port80\n  bind :80\n  option httpchk GET %s\n  timeout check 2s\n", HealthPath)
	for _, m := range machines {
		fmt.Fprintf(&config, "  server %s %s:80 fall 2\n", m.Name, m.Address())
	}
	config.WriteString("\nlisten port443\n  bind :443\n")
	for _, m := range machines {
		fmt.Fprintf(&config, "  server %s %s:443 no-check track port80/%[1]s\n", m.Name, m.Address())
	}
	config.WriteString("\nlisten stats\n  bind 127.0.0.1:8404\n  mode http\n  stats uri /\n")
	l.restartBalancer(config.String())
}

// AwaitBalanced waits until the balancer of BalanceByHealth has checked all three machines and uses them.
func (l *Lab) AwaitBalanced() {
	l.t.Helper()
	for _, m := range l.Machines {
		l.Eventually(m.Name+" passes its health check", func() error { return l.Client.Get("http://" + m.Address() + HealthPath).Err })
		l.Balancer.Await("curl -sS 'http://127.0.0.1:8404/;csv' | grep '^port80," + m.Name + ",.*,UP,.*L7OK'")
	}
}

// RequireUnbalanced fails unless the balancer of BalanceByHealth has left a machine out.
func (l *Lab) RequireUnbalanced(m *Machine) {
	l.t.Helper()
	l.Balancer.Run("curl -sS 'http://127.0.0.1:8404/;csv' | grep '^port80," + m.Name + ",.*,DOWN,'")
}

// Event is something that has happened in a lab.
type Event struct {
	Time time.Time
	Text string
}

// BalancerChanges returns when and why the balancer has left machines out and taken them back.
func (l *Lab) BalancerChanges() []Event {
	l.t.Helper()
	var changes []Event
	for line := range strings.Lines(l.Balancer.Run("journalctl --unit haproxy --output short-unix")) {
		_, change, found := strings.Cut(line, "Server port80/")
		if !found {
			continue
		}
		var seconds float64
		_, err := fmt.Sscan(line, &seconds)
		l.check(err)
		change, _, _ = strings.Cut(change, ", check duration")
		changes = append(changes, Event{time.UnixMilli(int64(seconds * 1000)), "balancer: " + change})
	}
	return changes
}

func (l *Lab) restartBalancer(config string) {
	l.t.Helper()
	l.Balancer.WriteFile("/etc/haproxy/haproxy.cfg", config)
	l.Balancer.Run("systemctl add-wants multi-user.target haproxy.service; systemctl restart haproxy")
}
