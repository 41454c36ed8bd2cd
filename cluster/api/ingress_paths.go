package api

import (
	"context"
	"time"

	"github.com/berthdev/berth/cluster/internal/statistics"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

const (
	ingressPathsPath   = "/v1/namespaces/{namespace}/ingresses/{name}/paths"
	ingressResolvePath = "/v1/namespaces/{namespace}/ingresses/{name}/resolve"
)

func (s *Server) getIngressPaths(ctx context.Context, in *ingressInput) (*answer[object.PathStatistics], error) {
	if err := requireFormat(ctx, object.PathsSince); err != nil {
		return nil, err
	}
	o, _, err := s.readablePast(ctx, in.ref(), "read the statistics of", time.Time{})
	if err != nil {
		return nil, err
	}
	return &answer[object.PathStatistics]{Body: s.statistics.Paths(o, s.Now().UTC())}, nil
}

// postIngressResolution ends the problem of a site, and returns it.
func (s *Server) postIngressResolution(ctx context.Context, in *ingressInput) (*answer[object.IngressErrors], error) {
	var resolved *object.Ingress
	err := s.changeIngress(ctx, in.ref(), "resolved the errors", func(v *state.Snapshot, c *object.Changeset, ingress *object.Ingress) error {
		resolved = ingress
		statistics.SetErrors(v, c, ingress, object.IngressErrors{}, s.Now().UTC())
		return nil
	})
	if err != nil {
		return nil, err
	}
	s.statistics.Resolve(resolved)
	return &answer[object.IngressErrors]{Body: resolved.Status.Errors}, nil
}
