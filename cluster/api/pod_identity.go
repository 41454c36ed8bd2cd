package api

import (
	"context"
	"crypto/x509"
	"net/http"
	"time"

	"github.com/berthdev/berth/cluster/internal/caller"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/cluster/state"
)

// podLifetime is how long the certificate of a pod lasts; its node renews it.
const podLifetime = time.Hour

type podCertificateInput struct {
	Namespace string `path:"namespace"`
	Name      string `path:"name"`
	Created   uint64 `query:"created" doc:"Only if the pod's meta.created is this."`
	Stale     bool   `query:"stale" doc:"Answer with what this master knows, which may be behind."`
	Body      body[object.RenewRequest]
}

// postPodCertificate issues a certificate for a pod with an identity to the node that runs it.
func (s *Server) postPodCertificate(ctx context.Context, in *podCertificateInput) (*answer[object.Joined], error) {
	req, err := in.Body.get()
	if err != nil {
		return nil, err
	}
	if req.CSR == "" {
		return nil, &object.Error{Code: object.CodeInvalid, Message: "csr: a certificate request in PEM is missing"}
	}
	who, v := identityOf(ctx), s.Cluster.Snapshot()
	ref := object.Ref{Kind: object.KindPod, Namespace: in.Namespace, Name: in.Name}
	p, ok := state.Find[*object.Pod](v, ref)
	switch {
	case !ok || in.Created != 0 && p.Created != in.Created:
		return nil, object.Errorf(object.CodeNotFound, ref, "does not exist")
	case p.Spec.Node != who.Name:
		return nil, object.Errorf(object.CodeForbidden, ref, "is not on node %s", who.Name)
	case p.Over():
		return nil, object.Errorf(object.CodeForbidden, ref, "has ended")
	}
	if t := v.Template(p); t == nil || !t.Identity {
		e := object.Errorf(object.CodeForbidden, ref, "has no identity")
		e.Hint = "Write identity = true in its pod block."
		return nil, e
	}
	out, _, err := s.issue(ctx, req.CSR, grant{name: p.Name, role: object.RoleUser, login: caller.PodLogin(p), most: podLifetime})
	if err != nil {
		return nil, err
	}
	out.Name = caller.WorkloadName(v, p)
	return &answer[object.Joined]{Body: *out}, nil
}

// awaitPod waits until this master has applied the creation of the pod in a certificate, which may
// have started a moment ago.
func (s *Server) awaitPod(ctx context.Context, leaf *x509.Certificate) {
	_, created, ok := caller.ParsePodLogin(pki.LoginOf(leaf))
	if !ok || created <= s.Cluster.Snapshot().Index() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, podKnown)
	defer cancel()
	_ = s.Cluster.WaitApplied(ctx, created) // on an error the pod is not found
}

// endPodConnection closes a connection after its next answer if its pod certificate is refused or
// expires soon: the node has renewed the certificate by then, and programs present the new one only
// on a new connection.
func endPodConnection(w http.ResponseWriter, r *http.Request, now time.Time, refused error) {
	if r.TLS == nil || len(r.TLS.PeerCertificates) == 0 || r.Header.Get("Upgrade") != "" {
		return
	}
	leaf := r.TLS.PeerCertificates[0]
	if caller.IsPodLogin(pki.LoginOf(leaf)) && (refused != nil || leaf.NotAfter.Sub(now) < podLifetime/4) {
		w.Header().Set("Connection", "close")
	}
}

// podKnown limits how long a master may take to apply the creation of a new pod.
const podKnown = 2 * time.Second
