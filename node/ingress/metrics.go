package ingress

import (
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/berthdev/berth/cluster/object"
)

// seriesKey has the labels of metrics. The number of series is limited by the routes and the
// revisions of their pods: no data of a client becomes a label.
type seriesKey struct {
	ingress, route, service, revision string
	namespace                         string // of the revision; not a label
}

var classes = [...]string{"1xx", "2xx", "3xx", "4xx", "5xx"}

// series has the counters of one key, so that requests need no lookup.
type series struct {
	key      seriesKey
	requests [len(classes)]prometheus.Counter
	took     prometheus.Observer
	set      *tally    // nil if no pod answers
	site     *tally    // nil if no ingress matches
	idle     time.Time // since when no table has used it; guarded by metrics.mu
}

type metrics struct {
	requests *prometheus.CounterVec
	took     *prometheus.HistogramVec
	retries  prometheus.Counter
	ports    *portMetrics
	close    func()          // unregisters the metrics for the next server
	visited  chan<- struct{} // Config.Visited

	mu      sync.Mutex
	known   map[seriesKey]*series
	tallies map[object.Ref]*tally
}

// seriesKept is how long counters are kept that no table uses any more.
const seriesKept = 10 * time.Minute

func newMetrics(r prometheus.Registerer, active func() float64) (*metrics, error) {
	labels := []string{"ingress", "route", "service", "revision"}
	m := &metrics{
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "berth_ingress_requests_total", Help: "Requests by ingress, path, service, revision of the answering pod and status class."}, append(labels, "code")),
		took: prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: "berth_ingress_request_seconds", Help: "Time from the first byte of a request to the last byte of its answer.",
			Buckets: object.TrafficBounds()}, labels),
		retries: prometheus.NewCounter(prometheus.CounterOpts{Name: "berth_ingress_retries_total", Help: "Attempts at another pod after a failed connection."}),
		known:   map[seriesKey]*series{}, tallies: map[object.Ref]*tally{}, ports: newPortMetrics(),
	}
	all := []prometheus.Collector{m.requests, m.took, m.retries, m.ports.connections, m.ports.bytes, m.ports.active,
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "berth_ingress_requests_active", Help: "Requests and streams in progress at pods."}, active)}
	m.close = func() {
		for _, c := range all {
			r.Unregister(c)
		}
	}
	for _, c := range all {
		if err := r.Register(c); err != nil {
			return nil, err
		}
	}
	return m, nil
}

func (m *metrics) series(k seriesKey) *series {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := m.known[k]
	if s == nil {
		s = &series{key: k, took: m.took.WithLabelValues(k.ingress, k.route, k.service, k.revision)}
		namespace, name, _ := strings.Cut(k.ingress, "/")
		s.site = m.tally(object.Ref{Kind: object.KindIngress, Namespace: namespace, Name: name})
		s.set = m.tally(object.Ref{Kind: object.KindReplicaSet, Namespace: k.namespace, Name: k.revision})
		for i, c := range classes {
			s.requests[i] = m.requests.WithLabelValues(k.ingress, k.route, k.service, k.revision, c)
		}
		m.known[k] = s
	}
	return s
}

// retain removes the series that no table has used for a while.
func (m *metrics) retain(used map[*series]bool, now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for k, s := range m.known {
		switch {
		case used[s]:
			s.idle = time.Time{}
		case s.idle.IsZero():
			s.idle = now
		case now.Sub(s.idle) > seriesKept:
			for _, c := range classes {
				m.requests.DeleteLabelValues(k.ingress, k.route, k.service, k.revision, c)
			}
			m.took.DeleteLabelValues(k.ingress, k.route, k.service, k.revision)
			delete(m.known, k)
			m.release(s.set)
			m.release(s.site)
		}
	}
}

func (s *series) observe(status int, took time.Duration, streamed bool) {
	s.requests[min(max(status/100, 1), len(classes))-1].Inc()
	s.took.Observe(took.Seconds())
	s.set.observe(status, took, streamed)
	s.site.observe(status, took, streamed)
}
