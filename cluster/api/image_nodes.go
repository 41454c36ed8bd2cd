package api

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// imageNodes implements imports.Nodes and imports.Agents.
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

func (n imageNodes) Ping(ctx context.Context, node string) error {
	return n.s.askNode(ctx, n.s.Cluster.Snapshot(), node, listImages, new(object.NodeImages))
}

func (n imageNodes) OpenBlob(ctx context.Context, node string, image object.ImageRecordSpec, blob string) (io.ReadCloser, error) {
	address, err := agentOf(n.s.Cluster.Snapshot(), node)
	if err != nil {
		return nil, err
	}
	query := url.Values{"image": {image.Digest}, "namespace": {image.Namespace}}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+address+"/v1/blobs/"+blob+"?"+query.Encode(), nil)
	if err != nil {
		return nil, err
	}
	response, err := n.s.transport(object.RoleNode, node).RoundTrip(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode != http.StatusOK {
		response.Body.Close()
		return nil, fmt.Errorf("the agent answered %s", response.Status)
	}
	return response.Body, nil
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
