package api

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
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

// send sends a request to an agent, and waits for its answer as long as the node is not lost. A node that is not ready gets
// only a minute, because its containerd may hang.
func (n imageNodes) send(ctx context.Context, node, method, path string, body io.Reader) error {
	ref, ready := object.Ref{Kind: object.KindNode, Name: node}, n.s.Now()
	ctx, stop := n.s.untilError(ctx, nodeEvery, func() error {
		v := n.s.Cluster.Snapshot()
		if x, ok := state.Find[*object.Node](v, ref); ok && x.Status.Condition == object.NodeReady {
			ready = n.s.Now()
		} else if n.s.Now().Sub(ready) > time.Minute {
			return object.Errorf(object.CodeUnavailable, ref, "is not ready")
		}
		_, err := agentOf(v, node)
		return err
	})
	defer stop()
	return n.s.askNode(ctx, n.s.Cluster.Snapshot(), node, func(ctx context.Context, address string) (*http.Request, error) {
		return http.NewRequestWithContext(ctx, method, "https://"+address+path, body)
	}, new(object.NodeImages))
}
