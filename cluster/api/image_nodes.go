package api

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"

	"github.com/berthdev/berth/cluster/object"
)

// imageNodes implements imports.Nodes.
type imageNodes struct{ s *Server }

func (n imageNodes) Store(ctx context.Context, node string, c object.ImageCopy, blobs io.Reader) error {
	head, err := json.Marshal(c)
	if err != nil {
		return err
	}
	return n.send(ctx, node, http.MethodPost, "/v1/imports", io.MultiReader(bytes.NewReader(head), blobs))
}

func (n imageNodes) Load(ctx context.Context, node string, archive io.Reader) error {
	return n.send(ctx, node, http.MethodPost, "/v1/images", archive)
}

func (n imageNodes) Drop(ctx context.Context, node string, image object.ImageRecordSpec) error {
	return n.send(ctx, node, http.MethodDelete, "/v1/imports/"+image.Digest+"?namespace="+image.Namespace, nil)
}

// send sends a request to an agent, and waits for its answer as long as the node is not lost.
func (n imageNodes) send(ctx context.Context, node, method, path string, body io.Reader) error {
	ctx, stop := n.s.untilError(ctx, nodeEvery, func() error {
		_, err := agentOf(n.s.Cluster.Snapshot(), node)
		return err
	})
	defer stop()
	return n.s.askNode(ctx, n.s.Cluster.Snapshot(), node, func(ctx context.Context, address string) (*http.Request, error) {
		return http.NewRequestWithContext(ctx, method, "https://"+address+path, body)
	}, new(object.NodeImages))
}
