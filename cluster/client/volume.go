package client

import (
	"context"
	"io"
	"net/http"
	"net/url"

	"github.com/berthdev/berth/cluster/object"
)

// ReadSnapshot writes the snapshot of a volume as a tar archive, and returns its length.
func (c *Client) ReadSnapshot(ctx context.Context, volume object.Ref, snapshot string, w io.Writer) (int64, error) {
	p, err := path(volume)
	if err != nil {
		return 0, err
	}
	r, err := c.do(ctx, call{method: http.MethodGet, path: p + "/snapshots/" + url.PathEscape(snapshot)})
	if err != nil {
		return 0, err
	}
	defer r.Body.Close()
	n, err := io.Copy(w, r.Body)
	if err != nil {
		return n, object.Errorf(object.CodeUnavailable, volume, "the archive was interrupted after %s: %w", object.Bytes(n).Human(), err)
	}
	return n, nil
}

// WriteSnapshot creates a snapshot of a volume from a tar archive of ReadSnapshot.
func (c *Client) WriteSnapshot(ctx context.Context, volume object.Ref, snapshot string, open func() (io.ReadCloser, error)) error {
	p, err := path(volume)
	if err != nil {
		return err
	}
	return c.stream(ctx, http.MethodPut, p+"/snapshots/"+url.PathEscape(snapshot), "application/x-tar", open, nil)
}
