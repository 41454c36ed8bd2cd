package api

import (
	"context"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/berthdev/berth/cluster/monitor"
	"github.com/berthdev/berth/cluster/object"
)

// scrapePatience is how long a scrape waits for the master to catch up with a leader. It is longer than
// an election, so that a change of the leader leaves no gap in the metrics of objects.
const scrapePatience = 3 * time.Second

// getMetrics serves the metrics of this master, and those of the objects that the caller may read.
func (s *Server) getMetrics(w http.ResponseWriter, r *http.Request) error {
	if err := s.mayReadMetrics(r.Context()); err != nil {
		return err
	}
	derived := prometheus.NewRegistry()
	if err := derived.Register(s.scrape(r.Context())); err != nil {
		return err
	}
	promhttp.HandlerFor(prometheus.Gatherers{s.metrics.registry, derived}, promhttp.HandlerOpts{Timeout: 10 * time.Second}).ServeHTTP(w, r)
	return nil
}

// scrape returns what the metrics of a request are derived from. A master that has lost contact with the
// leader leaves out the objects, because alerts would otherwise follow its outdated state.
func (s *Server) scrape(ctx context.Context) monitor.Scrape {
	patient, cancel := context.WithTimeout(ctx, scrapePatience)
	defer cancel()
	current := s.Cluster.CaughtUp(patient) == nil
	out := monitor.Scrape{Status: s.mastersStatus()}
	if current {
		r := s.reader(ctx)
		out.State, out.Visible = r.State, func(o object.Object) object.Object {
			if !r.May.Reads(o) {
				return nil
			}
			return r.May.Trim(o)
		}
	}
	return out
}
