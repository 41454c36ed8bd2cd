package api

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"time"

	"github.com/berthdev/berth/cluster/internal/imports"
	"github.com/berthdev/berth/cluster/object"
)

// describeTime is how long a node may take to describe an image. It may have to decompress layers.
const describeTime = 5 * time.Minute

func (s *Server) imageKeeper() imports.Keeper {
	return imports.Keeper{Service: s.imports("images"), Describe: s.describePulled, Usage: notifierSource{s.Cluster, s}.Usage}
}

// describePulled implements imports.Keeper.Describe.
func (s *Server) describePulled(ctx context.Context, node, namespace, image string) (out object.ImageRecordSpec, err error) {
	ctx, cancel := context.WithTimeout(ctx, describeTime)
	defer cancel()
	ctx, stop := s.untilError(ctx, nodeEvery, func() error {
		_, err := agentOf(s.Cluster.Snapshot(), node)
		return err
	})
	defer stop()
	query := url.Values{"namespace": {namespace}, "image": {image}}
	err = s.askNode(ctx, s.Cluster.Snapshot(), node, func(ctx context.Context, address string) (*http.Request, error) {
		return http.NewRequestWithContext(ctx, http.MethodGet, "https://"+address+"/v1/images/pulled?"+query.Encode(), nil)
	}, &out)
	if err == nil && out.Import == nil {
		err = errors.New("the agent has described no content")
	}
	return out, err
}
