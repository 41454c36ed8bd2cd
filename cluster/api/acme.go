package api

import (
	"context"

	"github.com/berthdev/berth/cluster/internal/entrance"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// acmeBody limits a certificate chain with its key.
const acmeBody = 64 << 10

func (s *Server) acmeRoutes() {
	typed(s, op("POST", "/v1/acme", "Exchange a certificate and the state of its order, for a node that serves ingresses", "nodes"), access{roles: onlyNode, leader: needLeader, limit: acmeBody}, withBody(s.postACME))
	typed(s, op("GET", "/v1/acme/challenges/{name}", "The open ACME challenges of a host, for a node that serves ingresses", "nodes"), access{roles: onlyNode, whole: true, leader: needReads}, s.getChallenges)
	typed(s, op("POST", "/v1/namespaces/{namespace}/ingresses/{name}/renew", "Request a new ACME certificate and key for an ingress", "objects"), access{roles: onlyAdmin, users: true, whole: true, leader: needLeader, limit: smallBody}, s.postIngressRenewal)
}

func (s *Server) entrance(v *state.Snapshot) entrance.Cluster {
	return entrance.Cluster{State: v, Keys: s.Keys, Format: s.Cluster.Format(), Now: s.Now().UTC()}
}

// requireIngressNode returns an error about an object unless a node has the label of ingress nodes.
func requireIngressNode(v *state.Snapshot, name string, about object.Ref) error {
	if node, ok := state.Find[*object.Node](v, object.Ref{Kind: object.KindNode, Name: name}); ok && node.ServesIngress() {
		return nil
	}
	e := object.Errorf(object.CodeForbidden, about, "node %s does not serve ingresses", name)
	e.Hint = `Give it the label berth/ingress = "true", or let it join by a token that does.`
	return e
}

// postACME records what an ingress node reports about a certificate, and returns the newest one.
func (s *Server) postACME(ctx context.Context, r object.ACMERequest) (*answer[object.ACMEAnswer], error) {
	if s.Cluster.Format() < object.KindACMECertificate.Since() {
		return nil, &object.Error{Code: object.CodeNotFound, Message: "not all masters can store certificates yet", Hint: "Upgrade all masters; see berth master list."}
	}
	if err := s.catchUp(ctx); err != nil { // a former leader may not know that the node has lost its label
		return nil, err
	}
	who, out := identityOf(ctx), &answer[object.ACMEAnswer]{}
	_, err := s.committer(ctx).Propose(ctx, who.Author(), "", func(v *state.Snapshot, c *object.Changeset) (err error) {
		if err = requireIngressNode(v, who.Name, object.Ref{}); err == nil {
			out.Body, err = s.entrance(v).Exchange(c, who.Name, r)
		}
		return err
	})
	return out, err
}

type ingressInput struct {
	Namespace string `path:"namespace"`
	Name      string `path:"name"`
}

func (in *ingressInput) ref() object.Ref {
	return object.Ref{Kind: object.KindIngress, Namespace: in.Namespace, Name: in.Name}
}

// postIngressRenewal requests a new certificate.
func (s *Server) postIngressRenewal(ctx context.Context, in *ingressInput) (*answer[object.IngressCertificate], error) {
	out := &answer[object.IngressCertificate]{}
	err := s.changeIngress(ctx, in.ref(), "requested a new certificate", func(v *state.Snapshot, c *object.Changeset, ingress *object.Ingress) (err error) {
		out.Body, err = s.entrance(v).Renew(c, ingress)
		return err
	})
	return out, err
}

// changeIngress proposes a change for a caller that may write the ingress.
func (s *Server) changeIngress(ctx context.Context, ref object.Ref, reason string, change func(*state.Snapshot, *object.Changeset, *object.Ingress) error) error {
	who := identityOf(ctx)
	_, err := s.committer(ctx).Propose(ctx, who.Author(), reason, func(v *state.Snapshot, c *object.Changeset) error {
		r := s.readerAt(ctx, v)
		if err := r.MayWrite(ref); err != nil {
			return err
		}
		ingress, ok := state.Find[*object.Ingress](v, ref)
		if !ok {
			return r.NotFound(ref)
		}
		if err := change(v, c, ingress); err != nil {
			return err
		}
		c.Expect = append(c.Expect, r.May.Used()...)
		return who.Expect(v, c)
	})
	return err
}

type challengesInput struct {
	Host string `path:"name"`
}

func (s *Server) getChallenges(ctx context.Context, in *challengesInput) (*answer[object.ACMEChallenges], error) {
	v := s.Cluster.Snapshot()
	if err := requireIngressNode(v, identityOf(ctx).Name, object.Ref{}); err != nil {
		return nil, err
	}
	return &answer[object.ACMEChallenges]{Body: s.entrance(v).Challenges(in.Host)}, nil
}
