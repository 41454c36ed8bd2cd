package api

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strconv"
	"strings"

	"github.com/berthdev/berth/cluster/api/internal/serve"
	"github.com/berthdev/berth/cluster/internal/caller"
	"github.com/berthdev/berth/cluster/internal/commit"
	"github.com/berthdev/berth/cluster/internal/revocation"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/cluster/state"
)

// The masters store a record of each issued certificate, and refuse certificates whose record is
// revoked. Earlier releases stored none: their certificates are revoked by holder and date.

// certificateRoutes adds the routes for certificates besides those of every kind.
func (s *Server) certificateRoutes() {
	typed(s, op("POST", "/v1/certificates", "Record a certificate that this cluster's CA issued", "certificates"), access{public: true, leader: needLeader, limit: publicBody}, withBody(s.postCertificate))
}

// newRecord returns the record of a certificate.
func newRecord(leaf *x509.Certificate) *object.Certificate {
	return &object.Certificate{
		Meta: object.Meta{Kind: object.KindCertificate, Name: pki.Serial(leaf)},
		Spec: object.CertificateSpec{Holder: leaf.Subject.CommonName, Role: object.Role(pki.RoleOf(leaf)), Login: loginOf(leaf), Issued: pki.IssuedAt(leaf).UTC(), Expires: leaf.NotAfter.UTC(), Generation: pki.GenerationOf(leaf)},
	}
}

// loginOf returns the login for which a certificate was issued, without the groups of its holder.
func loginOf(leaf *x509.Certificate) string {
	login, _, _ := strings.Cut(pki.LoginOf(leaf), "\n")
	return login
}

// storesRecords reports whether all masters know certificates' records.
func (s *Server) storesRecords() bool { return s.Cluster.Format() >= object.KindCertificate.Since() }

// createRecord adds a certificate's record to a changeset, unless it exists already.
func (s *Server) createRecord(v *state.Snapshot, c *object.Changeset, r *object.Certificate) {
	if _, ok := v.Get(r.Ref()); !ok && s.storesRecords() {
		c.Create(r)
	}
}

// recordRenewal writes the record of a certificate that renews another one. The leader refuses it
// if the old one is revoked, even if this master does not know that yet.
func (s *Server) recordRenewal(ctx context.Context, old *x509.Certificate, r *object.Certificate, chain string) error {
	if !s.storesRecords() {
		return nil
	}
	l := s.Cluster.Leader()
	if l.Self {
		return s.addRecord(ctx, "", r, old)
	}
	if l.API == "" {
		return noLeader(l)
	}
	sent := r.Clone().(*object.Certificate)
	sent.Spec.PEM = chain + string(pki.EncodeCertificate(old))
	b, err := json.Marshal(sent)
	if err != nil {
		return err
	}
	ctx, stop := s.whileLeading(ctx, l)
	defer stop()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://"+l.API+"/v1/certificates", bytes.NewReader(b))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set(object.FormatHeader, strconv.Itoa(object.Format))
	resp, err := s.transport(object.RoleMaster, l.Name).RoundTrip(req)
	if err != nil {
		return s.leaderError(req, l, err)
	}
	defer resp.Body.Close()
	if resp.StatusCode < 300 {
		return nil
	}
	var f serve.Failure
	if b, err = io.ReadAll(io.LimitReader(resp.Body, smallBody)); err == nil && json.Unmarshal(b, &f) == nil && f.Err != nil {
		return f.Err
	}
	return object.Errorf(object.CodeUnavailable, object.Ref{}, "the leader %s did not record the certificate: %s", l.Name, resp.Status)
}

// postCertificate records a certificate that was issued from a master's disk, or by another master,
// and refuses one that is no longer valid: nodes verify their callers by it. It needs no identity,
// since the authority's signature is proof enough.
func (s *Server) postCertificate(ctx context.Context, r object.Certificate) (*answer[object.Written], error) {
	certs, err := s.CA.Issued([]byte(r.Spec.PEM))
	if retired := new(pki.Problem); errors.As(err, &retired) {
		return nil, object.Errorf(object.CodeForbidden, object.Ref{}, "%w", err)
	}
	if err != nil {
		return nil, object.Errorf(object.CodeInvalid, object.Ref{}, "spec.pem: %w", err)
	}
	holder, err := caller.FromCertificate(s.Cluster.Snapshot(), certs[0], s.Now())
	if err != nil {
		return nil, object.Errorf(object.CodeForbidden, object.Ref{}, "%w", err)
	}
	if holder.Role == object.RoleMaster && !s.isMember(holder.Name) {
		return nil, notMember(holder.Name)
	}
	if !s.storesRecords() {
		return nil, s.Cluster.Knows(caller.CertificateRef(""), r.Spec)
	}
	if caller.IsPodLogin(pki.LoginOf(certs[0])) { // they have no records
		return &answer[object.Written]{Body: object.Written{Index: s.Cluster.Snapshot().Index()}}, nil
	}
	var by string
	var old *x509.Certificate
	if n := noteOf(ctx); identityOf(ctx).Role == "" {
		// As with renewals, the audit trail has only the certificates of people and programs, and each once.
		_, known := s.Cluster.Snapshot().Get(caller.CertificateRef(pki.Serial(certs[0])))
		n.who, n.machine = holder, holder.Machine() || known
	}
	if who := identityOf(ctx); who.Role == object.RoleMaster && s.isMember(who.Name) {
		by = who.Author()
		if len(certs) > 1 {
			old = certs[1]
		}
	}
	if err := s.addRecord(ctx, by, newRecord(certs[0]), old); err != nil {
		return nil, err
	}
	return &answer[object.Written]{Body: object.Written{Index: s.Cluster.Snapshot().Index()}}, nil
}

// addRecord writes the record of a certificate. old is the one that it renews, or nil.
func (s *Server) addRecord(ctx context.Context, by string, n *object.Certificate, old *x509.Certificate) error {
	author := by
	if author == "" {
		author = n.Spec.Holder
	}
	_, err := s.committer(ctx).Propose(ctx, author, "certificate for "+n.Spec.Holder, func(v *state.Snapshot, c *object.Changeset) error {
		r := n.Clone().(*object.Certificate)
		r.Spec.By = by
		if old != nil {
			who, err := caller.FromCertificate(v, old, c.Time)
			if err != nil {
				return err
			}
			if err := who.Expect(v, c); err != nil {
				return err
			}
			r.Spec.Renews, r.Spec.By = who.Session.Serial, ""
			if was, ok := state.Find[*object.Certificate](v, caller.CertificateRef(who.Session.Serial)); ok {
				r.Spec.By, r.Spec.Token, r.Spec.Comment = was.Spec.By, was.Spec.Token, was.Spec.Comment
			}
		}
		s.createRecord(v, c, r)
		return nil
	})
	return err
}

// revokeCertificate revokes the certificate with a serial number, or all of a holder.
func (s *Server) revokeCertificate(ctx context.Context, name string) (*answer[json.RawMessage], error) {
	who := identityOf(ctx)
	if err := s.Cluster.Knows(caller.CertificateRef(name), &object.CertificateSpec{}); err != nil {
		return nil, err
	}
	var first object.Ref
	index, err := s.committer(ctx).Submit(ctx, requestOf(ctx), commit.Submission{Reason: "certificates of " + name + " are revoked", Build: func(r caller.Reader, c *object.Changeset) (err error) {
		first, err = revocation.Revoke(r.State, c, name)
		return err
	}})
	if err != nil {
		return nil, err
	}
	s.Log.Info("certificates revoked", "of", name, "by", who.Name)
	out := object.Written{Index: index}
	if o, ok := s.Cluster.Snapshot().Get(first); ok {
		out.Object.Object = o
	}
	return encode(out)
}
