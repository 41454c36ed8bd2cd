package api

import (
	"context"
	"net/http"
	"time"

	"github.com/berthdev/berth/cluster/api/internal/serve"
	"github.com/berthdev/berth/cluster/object"
)

// healthReporter is a Cluster whose state can fall behind that of other masters.
type healthReporter interface {
	// Health returns an error while that is so. It must not block.
	Health() error
}

// health returns an error if the state of this master has stopped following that of the cluster.
func (s *Server) health() error {
	noting, _ := s.Cluster.(notingCluster)
	if reporter, ok := noting.Cluster.(healthReporter); ok {
		return reporter.Health()
	}
	return nil
}

// healthEvery is how often an open watch checks the health of its master.
const healthEvery = 800 * time.Millisecond

// whileHealthy returns a context that ends with the error of health. A watch would otherwise keep sending bookmarks,
// and its client would take an outdated state for the current one.
func (s *Server) whileHealthy(ctx context.Context) (context.Context, context.CancelFunc) {
	return s.rechecks.add(ctx, recheckSchedule{healthEvery, s.closing}, s.health)
}

// getHealth is for load balancers. It needs no credentials, so its error has no details.
func (s *Server) getHealth(w http.ResponseWriter, _ *http.Request) error {
	l := s.Cluster.Leader()
	if l.Name == "" {
		return noLeader(l)
	}
	if s.health() != nil {
		return &object.Error{Code: object.CodeNoLeader, Message: "this master neither leads nor keeps up with a leader", Hint: "See berth master list."}
	}
	serve.WriteJSON(w, map[string]bool{"ok": true, "leader": l.Self})
	return nil
}
