package master

import (
	"context"
	"time"

	"github.com/berthdev/berth/cluster/internal/entrance"
	"github.com/berthdev/berth/cluster/object"
)

const (
	// expiryCheck is how often the leader looks for expiring certificates if nothing changes.
	expiryCheck = time.Minute
	// ingressPause lets the changes of a large apply share one pass over the ingresses.
	ingressPause = 100 * time.Millisecond
)

// reportIngresses keeps the certificates and nodes in the status of ingresses current. It runs on the
// leader until ctx ends.
func (m *Master) reportIngresses(ctx context.Context) {
	for pause(ctx, ingressPause) && m.config.Keys != nil {
		if m.node.Format() < object.KindACMECertificate.Since() {
			continue
		}
		v, wait := m.node.Snapshot(), expiryCheck
		c, err := entrance.Cluster{State: v, Keys: m.config.Keys, Format: m.node.Format(), Now: m.config.Now().UTC()}.Reconcile()
		if err == nil && !c.Empty() {
			_, err = m.node.Propose(ctx, c)
		}
		if err != nil {
			m.log.Debug("cannot update the status of ingresses", "error", err)
			wait = time.Second
		}
		bounded, cancel := context.WithTimeout(ctx, wait)
		_ = m.awaitChange(bounded, v.Index(), entrance.Concerns) // after an error, the next pass reads everything again
		cancel()
	}
}
