package client

import (
	"context"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// SaveImage returns a built or imported image as an OCI archive with the same digest. It looks for the tag or digest
// in a namespace, and then among the images of the whole cluster. Reading fails if the archive is incomplete.
func (c *Client) SaveImage(ctx context.Context, namespace, image string) (io.ReadCloser, error) {
	const path = "/v1/images/archive"
	r, err := c.do(ctx, call{method: http.MethodGet, path: path, query: url.Values{"namespace": {namespace}, "image": {image}}})
	if object.IsCode(err, object.CodeNotFound) && strings.Contains(err.Error(), path) {
		return nil, &object.Error{Code: object.CodeInvalid, Message: "these masters run an earlier release, which cannot send images", Hint: "Upgrade the masters first."}
	}
	if err != nil {
		return nil, err
	}
	return r.Body, nil
}
