package ingress

import (
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/timing"
)

// awaitSecrets gives the masters a moment to send the certificates and passwords that a new server lacks, as after a
// boot. A client tries another node if a port is closed, but not after a failed handshake.
func (s *Server) awaitSecrets(v *object.NetworkView) {
	waitWhile(s.life, func(waited time.Duration) bool {
		unfetched, _ := s.vault.stale(time.Now())
		incomplete := len(unfetched) > 0 || slices.ContainsFunc(v.Ingresses, s.lacksSharedCertificate)
		return incomplete && waited < timing.MasterSilence
	})
	s.rebuild()
}

// lacksSharedCertificate reports whether the masters have an ACME certificate for an ingress, and this node has none.
func (s *Server) lacksSharedCertificate(in *object.Ingress) bool {
	shared := s.cfg.Certificates != nil && in.Spec.TLS != nil && in.Spec.TLS.ACME != nil && in.Status.Certificate.Serial != ""
	return shared && s.acme.certificate(in.Spec.Host) == nil
}
