package ingress

import (
	"sync"

	"github.com/prometheus/client_golang/prometheus"
)

// portLabels identify the metrics of a forwarded port.
type portLabels struct{ ingress, port, protocol string }

// portSeries has the metrics of one forwarded port.
type portSeries struct {
	forwarded, denied, limited, failed prometheus.Counter
	received, sent                     prometheus.Counter
	active                             prometheus.Gauge
}

// begin counts a forwarded connection or session, and returns the function that ends it.
func (s *portSeries) begin() (end func()) {
	s.forwarded.Inc()
	s.active.Inc()
	return s.active.Dec
}

// portMetrics has the metrics of all forwarded ports.
type portMetrics struct {
	connections, bytes *prometheus.CounterVec
	active             *prometheus.GaugeVec

	mu    sync.Mutex
	known map[portLabels]*portSeries
}

func newPortMetrics() *portMetrics {
	labels := func(more ...string) []string { return append([]string{"ingress", "port", "protocol"}, more...) }
	return &portMetrics{
		connections: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "berth_ingress_port_connections_total", Help: "TCP connections and UDP sessions of forwarded ports, by result: forwarded, denied, limited or failed."}, labels("result")),
		bytes:       prometheus.NewCounterVec(prometheus.CounterOpts{Name: "berth_ingress_port_bytes_total", Help: "Bytes that forwarded ports have received from clients and sent to them."}, labels("direction")),
		active:      prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "berth_ingress_port_connections_active", Help: "Open TCP connections and UDP sessions of forwarded ports."}, labels()),
		known:       map[portLabels]*portSeries{},
	}
}

func (m *portMetrics) series(l portLabels) *portSeries {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.known[l] == nil {
		count := func(v *prometheus.CounterVec, last string) prometheus.Counter {
			return v.WithLabelValues(l.ingress, l.port, l.protocol, last)
		}
		m.known[l] = &portSeries{
			forwarded: count(m.connections, "forwarded"), denied: count(m.connections, "denied"), limited: count(m.connections, "limited"), failed: count(m.connections, "failed"),
			received: count(m.bytes, "received"), sent: count(m.bytes, "sent"), active: m.active.WithLabelValues(l.ingress, l.port, l.protocol),
		}
	}
	return m.known[l]
}

// retain removes the series of the ports that a table does not have.
func (m *portMetrics) retain(t *table) {
	used := map[*portSeries]bool{}
	for _, c := range t.list {
		for _, p := range c.ports {
			used[p.series] = true
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for l, s := range m.known {
		if !used[s] {
			match := prometheus.Labels{"ingress": l.ingress, "port": l.port, "protocol": l.protocol}
			m.connections.DeletePartialMatch(match)
			m.bytes.DeletePartialMatch(match)
			m.active.DeletePartialMatch(match)
			delete(m.known, l)
		}
	}
}
