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
	typed(s, op("POST", "/v1/acme", "Exchange a certificate and the state of its order, for a node that serves ingresses", "nodes"), access{roles: onlyNode, whole: true, leader: needLeader, limit: acmeBody}, withBody(s.postACME))
	typed(s, op("GET", "/v1/acme/challenges/{name}", "The open ACME challenges of a host, for a node that serves ingresses", "nodes"), access{roles: onlyNode, whole: true, leader: needReads}, s.getChallenges)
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
			out.Body, err = entrance.Exchange(v, c, s.Keys, who.Name, r)
		}
		return err
	})
	return out, err
}

type challengesInput struct {
	Host string `path:"name"`
}

func (s *Server) getChallenges(ctx context.Context, in *challengesInput) (*answer[object.ACMEChallenges], error) {
	v := s.Cluster.Snapshot()
	if err := requireIngressNode(v, identityOf(ctx).Name, object.Ref{}); err != nil {
		return nil, err
	}
	return &answer[object.ACMEChallenges]{Body: entrance.Challenges(v, in.Host)}, nil
}
