package lab

import (
	"fmt"
	"strings"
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
	l.Balancer.WriteFile("/etc/haproxy/haproxy.cfg", config.String())
	l.Balancer.Run("systemctl add-wants multi-user.target haproxy.service; systemctl restart haproxy")
}
